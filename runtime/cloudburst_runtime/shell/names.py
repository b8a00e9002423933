"""The files in a runtime's directory, besides one socket per process, and how that is named as an address."""

LOG_NAME = "log"
LOCK_NAME = "lock"
CONFIG_NAME = "config.json"
GATEWAY_NAME = "gateway.json"
MARKS_NAME = "marks"
CLOCK_NAME = "clock"
LAGGING_SUFFIX = ".lagging"
"""After the name of a store on another host: there is such a file while its link lags (`lag`)."""

DATA_NAME = "data.mdb"
"""What LMDB calls its file, in the directory of a store."""

UNSAVED_STATUS = 3
"""What a store exits with that could not write all to the ``state_dir``; and its supervisor, also if it had
to kill one."""
UNSAVED_MARK = " unsaved"
"""What that then adds to its lock's file, which is removed by then: for those who are not its parent."""
NO_ROOM_STATUS = 4
"""What a store exits with that found no room to begin, and leaves no file."""

REMOVED = "the runtime's directory {} has been removed, with its sockets: call cb.down() and cb.up()"

SCHEME = "unix:"
"""Before the directory: the address of a runtime on this host."""
