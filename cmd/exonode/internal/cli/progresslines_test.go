package cli

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestProgressLines(t *testing.T) {
	for _, c := range []struct {
		output string
		total  uint64
		want   string
	}{
		{"text", 10_000, "v: 2000 of 10000 entries (20%)\nv: 6000 of 10000 entries (60%)\nv: pass 2, 1000 of 10000 entries (10%), indexes 50%\n"},
		{"text", 0, "v: 2000 entries\nv: 6000 entries\nv: pass 2, 1000 entries, indexes 50%\n"},
		{"json", 10_000, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			var stderr strings.Builder
			p := (&Printer{Stderr: &stderr, Output: c.output}).LongProgress("v", c.total)
			for n := range uint64(10) {
				p.Set(1000 * n)
				time.Sleep(time.Second)
			}
			p.Set(1000)
			time.Sleep(longestLinePause)
			p.Indexes(50)
			if stderr.String() != c.want {
				t.Errorf("%s of %d: got\n%swant\n%s", c.output, c.total, &stderr, c.want)
			}
		})
	}
}
