package sqlbox

import (
	"database/sql"
	"runtime"
	"sync"
	"weak"
)

// This file is the memory of the function Deliver. If concurrent calls overwrite each other's state, a check is only repeated.

// memory maps a weak.Pointer[sql.DB] to its keeping. An entry goes when its database is collected.
var memory sync.Map

func recall(db *sql.DB) keeping {
	stored, _ := memory.Load(weak.Make(db))
	state, _ := stored.(keeping)
	return state
}

func remember(db *sql.DB, state keeping) {
	key := weak.Make(db)
	if _, known := memory.Swap(key, state); !known {
		runtime.AddCleanup(db, memory.Delete, any(key))
	}
}
