package nodes

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/files/reread"
)

// TestEveryFileFlagIsClassified keeps the site's list complete. test/arch checks that files are followed in no other way.
func TestEveryFileFlagIsClassified(t *testing.T) {
	known := strings.Fields("--cluster --data-dir --chaos-plan --chaos-journal") // not reloaded
	for _, f := range new(site).allFiles() {
		known = append(known, strings.Fields(f.by)...)
	}
	cmd := new(cobra.Command)
	new(serveFlags).register(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		kind, _ := pflag.UnquoteUsage(f)
		if (kind == "file" || kind == "directory") && !slices.Contains(known, "--"+f.Name) {
			t.Errorf("--%s names a %s: if the node reloads it, add it to site.allFiles", f.Name, kind)
		}
	})
}

func TestEveryReloadIsRecorded(t *testing.T) {
	s := newSite(t)
	n := s.start()
	want := func(got string, texts ...string) {
		t.Helper()
		for _, text := range texts {
			if !strings.Contains(got, text) {
				t.Errorf("want %q in %q", text, got)
			}
		}
	}
	want(n.nextConfig(), "hook hook0 into workspace default", "witness w1 at "+s.url, "forward copy0 to ", "witnessed log key0", "announced to "+s.url)

	// Each change leads to one entry, so a missing or a spare one shifts all later ones.
	for _, f := range s.files {
		n.replace(f.name, f.content(1))
		want(n.nextConfig(), f.says, "forward siem to ")
		if strings.HasSuffix(f.name, ".yaml") {
			n.replace(f.name, f.content(1)+"\n# only a comment")
		}
	}

	// A start shows what has changed meanwhile. The IDs of its reloads are new.
	n.stop()
	s.write("hooks.yaml", "later: {kind: a.b}")
	n = s.start()
	want(n.nextConfig(), "hook later into", "witness w0")
	n.replace("hooks.yaml", "{}")
	want(n.nextConfig(), "removed hook later")

	// A new secret doesn't repeat a long list.
	var many strings.Builder
	for i := range 60 {
		fmt.Fprintf(&many, "d%d: {directory: ., filter: {kind: no.such}}\n", i)
	}
	n.replace("forward.yaml", many.String())
	want(n.nextConfig(), "added forward d59", "forward d59 to")
	n.replace("account/token", "another")
	short := `["reloaded token in account/token","other settings of node ` + n.node.NodeID() + ` unchanged"]`
	want(string(n.next(catalog.KindBootConfig)), short, `"node_id":""`)
}

func TestRehearsalRecordsNoReceivers(t *testing.T) {
	got := newSite(t).start("--rehearsal").nextConfig()
	if strings.Contains(got, "forward ") || strings.Contains(got, "witness") || !strings.Contains(got, "hook hook0") {
		t.Errorf("got %q", got)
	}
}

var emptyTexts = []string{"", " \n\t\r\n", "\ufeff", "\xff\xfe"}

// TestEmptyFileIsRefused checks that a running node keeps its settings, and that a start has no silent substitute.
func TestEmptyFileIsRefused(t *testing.T) {
	s := newSite(t)
	quiet := slog.New(slog.DiscardHandler)
	// A node still starts if one of these files is empty. Another test covers hooks and destinations; the other files fail when used.
	starts := strings.Fields("hooks.yaml forward.yaml headers traces-ca.pem traces.pem")
	for _, f := range s.files {
		if strings.HasPrefix(f.name, "account/") || f.name == "aws-credentials" { // read for each use, so a start is no different
			continue
		}
		for _, text := range emptyTexts {
			a, _, err := s.configure(quiet)
			must(t, err)
			refusals := 0
			a.Files.OnChange(func(_ string, err error) {
				if err != nil {
					refusals++
				}
			})
			must(t, a.Files.Record(func(c reread.Change) error {
				if len(c.Summary) > 0 {
					t.Errorf("%s with %q took effect: %q", f.name, text, c.Summary)
				}
				return nil
			}))
			s.write(f.name, text)
			a.Files.Check(s.ctx)
			_, _, err = s.configure(quiet)
			if refusals == 0 || (err == nil) != slices.Contains(starts, f.name) {
				t.Errorf("%s with %q: %d refusals of the reload; the start returns %v", f.name, text, refusals, err)
			}
			s.write(f.name, f.content(0))
		}
	}
}

// TestEmptiedFileIsInStatus covers each flag whose file a node parses when it changes.
func TestEmptiedFileIsInStatus(t *testing.T) {
	s := newSite(t)
	n := s.start()
	n.next(catalog.KindBootReady)
	for _, f := range s.files {
		if !strings.HasPrefix(f.by, "--") || f.by == "--kubernetes-account" {
			continue
		}
		n.replace(f.name, " \n")
		want := strings.ReplaceAll(f.by, " ", " or ")
		if got := n.status().UnusableFiles; !slices.Equal(got, []string{want}) {
			t.Errorf("the unusable files are %q, want only %s", got, want)
		}
		n.replace(f.name, f.content(0))
	}
	if got := n.status().UnusableFiles; len(got) > 0 {
		t.Errorf("%q are still unusable", got)
	}
}

func TestEmptiedListIsReported(t *testing.T) {
	s := newSite(t)
	var n *served
	want := func(flags string) {
		t.Helper()
		if got := strings.Join(n.status().UnusableFiles, " "); got != flags {
			t.Errorf("the unusable files are %q, want %q", got, flags)
		}
	}
	restart := func(forward, hooks string) {
		if n != nil {
			n.stop()
		}
		s.write("forward.yaml", forward)
		s.write("hooks.yaml", hooks)
		n = s.start()
		n.next(catalog.KindBootReady)
	}
	const destination, hook = "copy: {directory: ., filter: {kind: no.such}}", "a: {kind: a.b}"

	restart("", "") // as a package installs them
	n.replace("forward.yaml", "# none yet")
	want("")
	n.replace("forward.yaml", destination)
	n.nextConfig()
	n.replace("hooks.yaml", hook)
	n.nextConfig()
	for _, text := range emptyTexts {
		n.replace("forward.yaml", text)
		n.replace("hooks.yaml", text)
		want("--forward --hooks")
	}

	// Further starts don't forget it.
	for _, text := range emptyTexts[:2] {
		restart(text, text)
		n.awaitWarning("--forward file has become empty")
		n.awaitWarning("--hooks file has become empty")
		want("--forward --hooks")
	}
	n.replace("forward.yaml", destination)
	n.replace("hooks.yaml", "# none")
	want("")

	// Comments remove all destinations, but a template's header looks the same.
	n.replace("forward.yaml", "# "+destination)
	want("--forward")
	restart("# "+destination, "")
	n.awaitWarning("--forward file has become empty")
	want("--forward")
	n.replace("forward.yaml", "{}")
	want("")
}
