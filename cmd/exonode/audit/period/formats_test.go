package period

import (
	"bytes"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
)

var update = flag.Bool("update", false, "write the digests of reports anew")

// whole writes a report that has the whole chain.
func (c *recorded) whole(t *testing.T, in auditreport.Input) (*auditreport.Report, files, error) {
	in.Open = func() (*export.Reader, io.Closer, error) {
		return must(export.NewReader(bytes.NewReader(c.file))), file{}, nil
	}
	out := make(files)
	r, err := auditreport.Write(t.Context(), in, out)
	return r, out, err
}

// digest returns a hash of the files that a verifier computes again.
func (f files) digest() string {
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if !strings.HasPrefix(name, "verify/") {
			fmt.Fprintf(sum, "%s %d\n%s", name, f[name].Len(), f[name])
		}
	}
	return fmt.Sprintf("%x", sum.Sum(nil)[:16])
}

// TestFormatsAreFrozen compares every byte of each format with what it was. If a released format's digest changes,
// its reports stop verifying: add a format instead.
func TestFormatsAreFrozen(t *testing.T) {
	formats := [][2]string{
		{"exonode-audit-report/1", ""}, {"exonode-audit-report/2", ""}, {"exonode-audit-report/3", ""},
		{"exonode-audit-report/4", ""}, {"exonode-audit-report/5", ""},
		{"exonode-period-report/1", "period"}, {"exonode-period-report/2", "period"}, {"exonode-period-report/3", "period"},
		{"exonode-period-report/1", "none"}, {"exonode-period-report/2", "none"}, {"exonode-period-report/3", "none"},
	}
	var got strings.Builder
	for _, path := range chains[:3] {
		c := load(t, path)
		size := uint64(len(c.entries))
		for _, format := range formats {
			all := c.input(0, size-1, format[1])
			sampled := c.input(size/4, size*3/4, format[1])
			sampled.Sample = 2
			sampled.Word = "Lisbon"
			fmt.Fprint(&got, path, " ", format)
			for _, in := range []auditreport.Input{all, sampled} {
				in.Format = format[0]
				_, report, err := c.either(t, in)
				if err != nil {
					t.Errorf("%s, %s: %v", path, format, err)
				}
				fmt.Fprint(&got, " ", report.digest())
			}
			got.WriteString("\n")
		}
	}
	const golden = "testdata/formats.txt"
	if *update {
		if err := os.WriteFile(golden, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(string(must(os.ReadFile(golden))), got.String()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// either writes a report with the whole chain or with a part, as its input says.
func (c *recorded) either(t *testing.T, in auditreport.Input) (*auditreport.Report, files, error) {
	if in.Payloads == "" {
		return c.whole(t, in)
	}
	return c.report(t.Context(), &in, nil)
}
