package delivered

import (
	"fmt"
	"strings"
	"time"

	"github.com/exonode/exonode/api"
)

// File describes a file of records. Its name has all fields but the last two, so one rename changes them together.
type File struct {
	History api.History

	number uint64
	// Records from the sequence limit on are void. They belong to an earlier history, and have been sent again.
	limit uint64
	// until is the time after which the file gets no more records.
	until time.Time
	size  int64
	// oldest is the least Entry of its records, or 0 if that isn't known yet.
	oldest uint64
}

// note takes a record's Entry.
func (f *File) note(entry uint64) {
	if entry != 0 && (f.oldest == 0 || entry < f.oldest) {
		f.oldest = entry
	}
}

const nameFormat = "%012d %s %d %d %d kept"

func (f *File) name() string {
	name := fmt.Sprintf(nameFormat, f.number, f.History.Chain.String(), f.History.Epoch, f.limit, f.until.Unix())
	return strings.ReplaceAll(name, " ", ".")
}

func parseName(name string) (File, bool) {
	var f File
	var id string
	var until int64
	if _, err := fmt.Sscanf(strings.ReplaceAll(name, ".", " "), nameFormat, &f.number, &id, &f.History.Epoch, &f.limit, &until); err != nil {
		return File{}, false
	}
	if err := f.History.Chain.UnmarshalText([]byte(id)); err != nil {
		return File{}, false
	}
	f.until = time.Unix(until, 0)
	return f, f.name() == name
}
