package nodes

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/text/period"
	"github.com/exonode/exonode/node"
)

// tierFlags are the flags about compression and the archive.
type tierFlags struct{ age, archive, window, lock string }

func (f *tierFlags) register(flags *pflag.FlagSet) {
	flags.StringVar(&f.age, "segment-age", "1d", "close and compress the newest segment of the chain once it has this `age`, even if it isn't full")
	flags.StringVar(&f.archive, "archive", "", "copy closed segments to this `location`: s3://BUCKET/PREFIX, a directory that all nodes share, or off (default: the one that the data directory already uses)")
	flags.StringVar(&f.window, "local-window", "", "delete archived segments from this node's disk beyond this age or `size`, such as 90d or 20GB; the archive then has the only copy (default: keep all)")
	flags.StringVar(&f.lock, "archive-lock", "", "protect archived headers and checkpoints with Object Lock for this `period`, such as 3650d; a lock can't be undone")
}

func (f *tierFlags) tiers(dataDir string) (t node.Tiers, err error) {
	for flag, text := range map[string]string{"--local-window": f.window, "--archive-lock": f.lock} {
		if minutesText.MatchString(text) {
			return t, cli.Usagef("%s is %q, which could mean minutes, months or megabytes: write it as in 90d, 12h or 500MB", flag, text)
		}
	}
	if t.SegmentAge, err = periodFlag("--segment-age", f.age); err != nil {
		return t, err
	}
	if t.Lock, err = periodFlag("--archive-lock", f.lock); err != nil {
		return t, err
	}
	t.Window.Bytes = parseSize(f.window)
	if t.Window.Bytes == 0 {
		t.Window.Age, err = periodFlag("--local-window", f.window)
		if errors.Is(err, period.ErrAmbiguous) {
			return t, err
		}
		if err != nil {
			return t, cli.Usagef("--local-window is %q: want an age such as 90d, or a size such as 20GB", f.window)
		}
	}
	t.Archive = f.archive
	if f.archive == "" || f.archive == node.NoArchive || strings.Contains(f.archive, "://") {
		return t, nil
	}
	t.Archive, err = archiveDir(f.archive, dataDir)
	return t, err
}

// archiveDir returns the absolute path of an archive's directory. An absolute path may be missing, since a node must
// start although its share isn't mounted. A relative one that is missing is probably a typo, such as "none" or "s3:/b".
func archiveDir(dir, dataDir string) (string, error) {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() || err != nil && !filepath.IsAbs(dir) {
		return "", cli.Usagef("--archive %s is not a directory: want an existing directory, s3://BUCKET/PREFIX, or off", dir)
	}
	abs, err := filepath.Abs(dir)
	if data, failed := filepath.Abs(dataDir); failed == nil && dataDir != "" {
		if rel, err := filepath.Rel(data, abs); err == nil && filepath.IsLocal(rel) {
			return "", cli.Usagef("--archive %s is inside the data directory, and would be lost with it: choose another place", dir)
		}
	}
	return abs, err
}

// periodFlag parses a duration such as 90d. It is 0 only if the text is empty.
func periodFlag(flag, text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := period.Duration(text)
	if err != nil && !errors.Is(err, period.ErrSyntax) {
		return 0, cli.Usagef("%s is %q: %w", flag, text, err)
	}
	if d <= 0 {
		return 0, cli.Usagef("%s is %q: want a period such as 12h, 90d or 7y", flag, text)
	}
	return d, nil
}

var (
	minutesText = regexp.MustCompile(`^\d+m$`)
	sizeText    = regexp.MustCompile(`(?i)^(\d+(?:\.\d+)?) ?([kmgt]?)(i?)b$`)
)

// parseSize returns the bytes of a size such as 20GB or 1.5TiB, or 0 for other text.
func parseSize(text string) int64 {
	m := sizeText.FindStringSubmatch(text)
	if m == nil {
		return 0
	}
	n, _ := strconv.ParseFloat(m[1], 64) // the pattern has checked it
	base := 1000.0
	if m[3] != "" {
		base = 1024
	}
	if m[2] != "" {
		n *= math.Pow(base, float64(1+strings.Index("kmgt", strings.ToLower(m[2]))))
	}
	return int64(min(n, 1<<62))
}
