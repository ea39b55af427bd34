// Command pgo merges CPU profiles into one for the compiler, and writes it to standard output. It leaves
// out addresses, paths and times, which the compiler doesn't read and which belong to one machine.
package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"

	"github.com/google/pprof/profile"
)

// misleading matches the functions whose samples are left out. If these count as hot, the compiler inlines them into
// sha256.New, which becomes too large to be inlined itself. Each hash of the tree then allocates its state on the heap.
var misleading = regexp.MustCompile(`sha256\.(New|\(\*Digest\)\.Reset)$`)

func main() {
	if err := merge(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "pgo:", err)
		os.Exit(1)
	}
}

func merge(paths []string) error {
	if len(paths) == 0 {
		return errors.New("usage: pgo PROFILE... > release.pgo")
	}
	var all []*profile.Profile
	for _, path := range paths {
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		p, err := profile.ParseData(data)
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		p.FilterSamplesByName(nil, misleading, nil, nil)
		p.Mapping = nil
		p.TimeNanos = 0
		for _, l := range p.Location {
			l.Mapping = nil
			l.Address = 0
		}
		for _, f := range p.Function {
			f.Filename = ""
		}
		for _, s := range p.Sample {
			s.Label = nil
		}
		all = append(all, p)
	}
	merged, err := profile.Merge(all)
	if err != nil {
		return err
	}
	return merged.Write(os.Stdout)
}
