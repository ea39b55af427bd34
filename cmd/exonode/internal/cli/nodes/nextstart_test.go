package nodes

import (
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/exonode/exonode/api/health"
	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/transport"
)

// tryingSite returns a site that also has a config file, and the variables for traces.
func tryingSite(t *testing.T) *site {
	s := newSite(t)
	s.triesNextStart = true
	s.write("config.yaml", "log-level: warn")
	t.Setenv("EXONODE_CONFIG", "config.yaml")
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", s.url)
	_, env := s.commandLine()
	for name, value := range env {
		if strings.HasPrefix(name, "OTEL_") {
			t.Setenv(name, value)
		}
	}
	return s
}

// nextFailures returns a function for the flags that would fail at the next start.
func (s *site) nextFailures(more ...string) func() []string {
	_, cfg, err := s.configure(slog.New(slog.DiscardHandler), more...)
	must(s.t, err)
	return func() []string { return slices.Sorted(maps.Keys(cfg.NextStart().Failures)) }
}

// TestEveryFileIsTried relies on TestEveryFileFlagIsClassified for its list.
func TestEveryFileIsTried(t *testing.T) {
	s := tryingSite(t)
	failures := s.nextFailures()
	if got := failures(); len(got) > 0 {
		t.Fatalf("a healthy node reports %q", got)
	}
	blamed := map[string]string{"cluster.json": "--cluster", "config.yaml": "--config"}
	flag := ""
	for _, f := range s.files { // a flag's file comes before those that it names
		switch {
		case strings.HasPrefix(f.by, "--"):
			flag = strings.ReplaceAll(f.by, " ", " or ")
		case strings.HasPrefix(f.by, "OTEL_"):
			flag = "OTEL_EXPORTER_OTLP_*"
		case f.by == "AWS_SHARED_CREDENTIALS_FILE": // it is read for each request, so a start is no different
			continue
		}
		blamed[f.name] = flag
	}
	for name, want := range blamed {
		content, err := os.ReadFile(name)
		must(t, err)
		for harm, do := range map[string]func(){
			"deleted":    func() {},
			"unreadable": func() { must(t, os.Mkdir(name, 0o700)) }, // even for root
			"invalid":    func() { s.write(name, "\x00") },
		} {
			must(t, os.Remove(name))
			do()
			got := failures()
			_, _, refusal := s.configure(slog.New(slog.DiscardHandler))
			anyTextWorks := harm == "invalid" && refusal == nil && slices.Contains([]string{"account/token", "hook.secret"}, name)
			if !slices.Equal(got, []string{want}) && !anyTextWorks {
				t.Errorf("%s is %s: got %q, want %s; a start returns %v", name, harm, got, want, refusal)
			}
			must(t, os.RemoveAll(name))
			s.write(name, string(content))
		}
		if got := failures(); len(got) > 0 {
			t.Errorf("%s is back: got %q", name, got)
		}
	}
}

func TestEverySettingIsTried(t *testing.T) {
	s := tryingSite(t)
	failures := s.nextFailures()
	cmd := new(cobra.Command)
	new(serveFlags).register(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		for _, value := range []string{"-1", "no/such"} {
			s.write("config.yaml", f.Name+": "+value)
			_, cfg, err := s.configure(slog.New(slog.DiscardHandler))
			starts := err == nil && cfg.Check() == nil
			if got := failures(); starts != (len(got) == 0) {
				t.Errorf("%s: %s: got %q, but a start returns %v", f.Name, value, got, err)
			}
		}
	})
}

func TestNextStartKeepsTheCommandLine(t *testing.T) {
	s := tryingSite(t)
	s.write("config.yaml", "name: from-file\nqueue-events: 5")
	_, cfg, err := s.configure(slog.New(slog.DiscardHandler), "--name", "typed", "--seeds", "a.invalid,b.invalid", "--scrub-interval", "2d")
	must(t, err)
	s.write("config.yaml", "name: changed\nqueue-events: 6")
	next := cfg.NextStart().Config
	if next.Name != "typed" || next.Limits.QueueEvents != 6 || !reflect.DeepEqual(next.Discovery, cfg.Discovery) || next.Storage != cfg.Storage {
		t.Errorf("got %s with %+v, %+v and %+v", next.Name, next.Limits, next.Discovery, next.Storage)
	}
}

// Opening a pipe would block for ever.
func TestPipesAreNotTried(t *testing.T) {
	s := tryingSite(t)
	failures := s.nextFailures()
	for _, name := range strings.Fields("api.pem hook.secret forward.secret headers account/token traces.pem witnesses hooks.yaml cluster.json config.yaml") {
		must(t, os.Remove(name))
		if err := exec.CommandContext(s.ctx, "mkfifo", name).Run(); err != nil {
			t.Skip("no named pipes:", err)
		}
		if got := failures(); len(got) > 0 {
			t.Errorf("%s is a pipe: got %q", name, got)
		}
	}
}

func TestPipedClusterFileIsUnread(t *testing.T) {
	s := tryingSite(t)
	_, cfg, err := s.configure(slog.New(slog.DiscardHandler))
	must(t, err)
	if cfg.NextStart().ClusterUnread {
		t.Error("a regular file counts as unread")
	}
	must(t, os.Remove("cluster.json"))
	if err := exec.CommandContext(s.ctx, "mkfifo", "cluster.json").Run(); err != nil {
		t.Skip("no named pipes:", err)
	}
	if !cfg.NextStart().ClusterUnread {
		t.Error("a pipe counts as read")
	}
}

// awaitUnusable has the node check its files until its status names exactly some flags.
func (n *served) awaitUnusable(flags ...string) {
	n.t.Helper()
	for !slices.Equal(n.status().UnusableFiles, flags) {
		n.app.Files.Check(n.ctx)
		if !wait.For(n.ctx, 20*time.Millisecond) {
			n.t.Fatalf("the status never had %q", flags)
		}
	}
}

func TestNextStartIsInStatus(t *testing.T) {
	s := tryingSite(t)
	n := s.start()
	n.next(catalog.KindBootReady)

	must(t, os.Rename("hooks.yaml", "away")) // a reload reports this too
	s.write("config.yaml", "typo: 1")
	n.awaitUnusable("--hooks", "--config")
	must(t, os.Rename("away", "hooks.yaml"))
	s.write("config.yaml", "seeds: "+strings.TrimPrefix(s.url, "http://"))
	n.awaitUnusable(health.SettingSeeds)
	s.write("config.yaml", "seeds: "+n.status().Members[0].PeerAddr)
	n.awaitUnusable()

	own, err := os.ReadFile("cluster.json")
	must(t, err)
	other, err := node.ParseClusterFile(own)
	must(t, err)
	other.Secret, err = transport.NewSecret()
	must(t, err)
	text, err := other.Encode()
	must(t, err)
	s.write("cluster.json", string(text))
	n.awaitUnusable(health.SettingSecret)
	s.write("cluster.json", string(own))
	n.awaitUnusable()
}

// The test scripts the attempts, since it can neither unmount a volume nor stop in the middle of Kubernetes' swap.
func TestOnlyLastingFailuresAreInStatus(t *testing.T) {
	s := tryingSite(t)
	attempts := make(chan func(*node.NextStart))
	n := s.startWith(func(cfg *node.Config) {
		try := cfg.NextStart
		cfg.NextStart = func() node.NextStart {
			next := try()
			if change, open := <-attempts; open {
				change(&next)
			}
			return next
		}
	})
	defer close(attempts)
	// attempt returns once the node has judged the previous one.
	attempt := func(change func(*node.NextStart)) {
		n.app.Files.Check(n.ctx)
		attempts <- change
	}
	sound := func(*node.NextStart) {}
	swapping := func(next *node.NextStart) { next.Failures[certificateFlag] = os.ErrNotExist }
	for _, change := range []func(*node.NextStart){sound, swapping, sound, swapping, sound} {
		attempt(change)
		if got := n.status().UnusableFiles; len(got) > 0 {
			t.Fatalf("a swap gives %q", got)
		}
	}
	earlier, err := node.LoadClusterFile("cluster.json")
	must(t, err)
	earlier.Secret, err = transport.NewSecret()
	must(t, err)
	for range 3 {
		attempt(func(next *node.NextStart) {
			next.Config.Cluster = earlier
			next.ClusterUnread = true
		})
	}
	if got := n.status().UnusableFiles; len(got) > 0 {
		t.Errorf("a piped cluster file with an earlier secret gives %q", got)
	}
	for range 3 {
		attempt(func(next *node.NextStart) { next.Config.DataDir = "unmounted" })
	}
	if got := n.status().UnusableFiles; !slices.Equal(got, []string{health.SettingDataDir}) {
		t.Errorf("a missing data directory gives %q", got)
	}
}
