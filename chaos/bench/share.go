package bench

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/google/pprof/profile"
)

// checkpointing identifies the functions that create and cosign checkpoints, and verify entries for
// that. Functions that they call count, too.
var checkpointing = []string{"/node/checkpoints.", "/node/checkpoints/signing."}

// shareOf returns the percentage of CPU time in the profiles that was spent in functions whose
// names contain one of the parts, or in functions that these called.
func shareOf(parts []string, files ...string) (float64, error) {
	var in, all int64
	for _, file := range files {
		f, err := os.Open(file)
		if err != nil {
			return 0, err
		}
		p, err := profile.Parse(f)
		if err = errors.Join(err, f.Close()); err != nil {
			return 0, fmt.Errorf("read profile %s: %w", file, err)
		}
		for _, s := range p.Sample {
			time := s.Value[len(s.Value)-1]
			all += time
			if calls(s, parts) {
				in += time
			}
		}
	}
	return 100 * float64(in) / float64(max(all, 1)), nil
}

// calls reports whether a function in the sample's stack has such a name.
func calls(s *profile.Sample, parts []string) bool {
	for _, l := range s.Location {
		for i := range l.Line {
			for _, part := range parts {
				if f := l.Line[i].Function; f != nil && strings.Contains(f.Name, part) {
					return true
				}
			}
		}
	}
	return false
}
