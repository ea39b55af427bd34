package cli

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/files/mistaken"
)

// This file applies the rule of package mistaken to every flag and argument that names a place to write to.

// writing says how a command writes to a location.
type writing struct {
	// result is set if each run writes another file or directory. It counts as existing if its parent does.
	result bool
	// buckets is set if the location may be s3://BUCKET/PATH.
	buckets bool
}

// written has the inputs that name something to create or write. Its keys are like those of accepted.
// TestMistakenLocations fails for a new input until it is here, or in that test's list of inputs that are only read.
var written = map[string]writing{
	"backup follow LOCATION":        {buckets: true},
	"backup --series":               {buckets: true},
	"backup --out":                  {buckets: true, result: true},
	"serve --archive":               {buckets: true},
	"check --archive":               {buckets: true},
	"cluster take-archive LOCATION": {buckets: true},

	"serve --data-dir": {}, "check --data-dir": {}, "dev --data-dir": {}, "relay --data-dir": {},
	"restore --data-dir": {}, "cluster join --data-dir": {},
	"--dir": {}, "--state": {}, "--tiles": {}, "--evidence": {},

	"--out": {result: true}, "--credentials": {result: true}, "--confirmation": {result: true},
	"--report": {result: true}, "--sarif": {result: true}, "--profile": {result: true},
	"--resume": {result: true}, "--chaos-journal": {result: true},
	"restore --cluster": {result: true}, "source add --hooks": {result: true}, "key new FILE": {result: true},
}

// Locations is the verdict on the places to which a command writes.
type Locations struct {
	// Refusal is the error for the first mistaken location that is new, or nil.
	Refusal error
	// Warnings describes the mistaken locations that exist.
	Warnings []string
}

// checkLocations judges a command's flags and arguments, once the environment and the config file have set theirs.
func checkLocations(cmd *cobra.Command, args []string) (l Locations) {
	words := strings.TrimPrefix(cmd.CommandPath(), "exonode ")
	for i, arg := range args {
		name := argumentName(cmd, i)
		if w, ok := written[words+" "+name]; ok {
			l.check(cmd, name, arg, w)
		}
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		name := "--" + f.Name
		w, ok := written[words+" "+name]
		if !ok {
			w, ok = written[name]
		}
		if !ok || !f.Changed {
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			l.check(cmd, name, value, w)
		}
	})
	return l
}

func (l *Locations) check(cmd *cobra.Command, input, location string, w writing) {
	n := mistaken.Find(location, w.buckets)
	if n == nil {
		return
	}
	if input == "--archive" && usesArchive(cmd, location) || w.exists(cmd.Context(), location, n) {
		l.Warnings = append(l.Warnings, input+" "+n.Warning())
		return
	}
	if l.Refusal == nil {
		l.Refusal = Misuse(CodeUsage, n.Hint(), errors.New(input+" "+n.Problem))
	}
}

// exists reports whether a mistaken location is in use, or may be.
func (w writing) exists(ctx context.Context, location string, n *mistaken.Name) bool {
	if w.buckets && bucket.IsS3(location) {
		return w.mayHaveObjects(ctx, location)
	}
	if n.Exists("") {
		return true
	}
	parent := mistaken.Find(filepath.Dir(filepath.Clean(location))+"/", false)
	return w.result && parent != nil && parent.Exists("")
}

// bucketPatience limits the time for which an unreachable store delays a command's start.
const bucketPatience = 10 * time.Second

// mayHaveObjects is true unless the store shows that a location is empty. A service must start during an outage.
func (w writing) mayHaveObjects(ctx context.Context, location string) bool {
	folder, name, err := bucket.OpenObject(location)
	if err != nil {
		return false // it has never worked
	}
	prefix := name
	switch {
	case w.result && mistaken.Find(folder.String(), true) != nil:
		prefix = "" // the mistake is in the folder
	case !w.result && name != "":
		prefix += "/"
	}
	ctx, cancel := context.WithTimeout(ctx, bucketPatience)
	defer cancel()
	for range folder.List(ctx, prefix, "") {
		return true // an object, or an error
	}
	return false
}

// usesArchive reports whether the node in --data-dir has started with an archive before. It must start again, even if
// the archive is still empty, or its share isn't mounted.
func usesArchive(cmd *cobra.Command, location string) bool {
	dir, _ := cmd.Flags().GetString("data-dir")
	remembered, err := os.ReadFile(filepath.Join(dir, "ledger", "ARCHIVE"))
	if err != nil {
		return false
	}
	if filepath.IsAbs(location) {
		location = filepath.Clean(location)
	}
	return string(remembered) == location+"\n"
}
