package s3_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/s3"
)

func TestBackup(t *testing.T) {
	s := startAcme(t)
	s.Restrict(t, blocks(t, "run/BUCKETS.md", "json")[0])
	c := startCluster(t, lab.Config{Nodes: 1})
	const at, series = "s3://" + acme + "/", "s3://" + acme + "/backups"
	unchanged := func(before []s3.Version) {
		t.Helper()
		if now := s.Versions(acme); len(now) != len(before) {
			t.Fatalf("the bucket has %d versions, but had %d", len(now), len(before))
		}
	}

	c.says(2, "needs the name of an object", "backup", "--out", at)
	c.says(2, "gs:// is not supported", "backup", "--series", "gs://acme")
	c.says(2, "would replace --after", "backup", "--out", at+"full", "--after", at+"full?region=us-east-1")
	c.says(1, "AccessDenied", "backup", "--series", "s3://"+s.NewBucket(s3.Plain))
	c.says(1, "neither a backup, nor a folder", "backup", "verify", series)

	c.submit("order.paid", `"first"`)
	c.says(0, "wrote "+series+"/000000000000.backup", "backup", "--series", series)
	c.says(0, "wrote "+at+"full:", "backup", "--out", at+"full")
	c.submit("order.paid", slices.Repeat([]string{`"` + strings.Repeat("x", 500_000) + `"`}, 40)...) // an upload of two parts

	t.Log("failures leave no object")
	before := s.Versions(acme)
	s.SetFull(acme, true)
	c.says(1, "the bucket is full", "backup", "--series", series)
	s.SetFull(acme, false)
	for _, signal := range []os.Signal{os.Interrupt, os.Kill} {
		reached := make(chan struct{}, 10)
		s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			if r.URL.Query().Get("partNumber") == "2" {
				reached <- struct{}{}
				s3.Hang(w, r, server)
				return
			}
			server.ServeHTTP(w, r)
		})
		cmd := c.command("backup", "--series", series)
		must(t, cmd.Start())
		ended := make(chan error, 1)
		go func() { ended <- cmd.Wait() }()
		select {
		case <-reached:
		case err := <-ended:
			t.Fatalf("the backup ended early: %v", err)
		}
		must(t, cmd.Process.Signal(signal))
		if <-ended == nil {
			t.Errorf("the backup succeeded despite %v", signal)
		}
	}
	unchanged(before)

	t.Log("of two backups, the slower one fails")
	var overtaken atomic.Bool
	s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodPut && overtaken.CompareAndSwap(false, true) {
			if out, err := c.command("backup", "--series", series).CombinedOutput(); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		}
		server.ServeHTTP(w, r)
	})
	c.says(1, "has appeared meanwhile", "backup", "--series", series)
	s.Inject(nil)
	last := c.submit("order.paid", `"last"`)
	c.says(0, "wrote", "backup", "--series", series+"/?region=us-east-1")
	local := filepath.Join(t.TempDir(), "later.backup")
	c.says(0, "wrote", "backup", "--after", at+"full", "--out", local)
	c.says(0, "", "backup", "verify", at+"full", local)

	t.Log("a bucket that fails isn't taken for a bad backup")
	for healthy := int64(0); ; healthy++ {
		var requests atomic.Int64
		var verified atomic.Bool // only the search for hidden versions was refused, which comes last
		s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
			number := requests.Add(1)
			if number == healthy+1 {
				verified.Store(r.URL.Query().Has("versions"))
			}
			if number > healthy {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			server.ServeHTTP(w, r)
		})
		out, err := c.command("backup", "verify", series).CombinedOutput()
		if requests.Load() <= healthy || verified.Load() {
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			break
		} else if healthy > 0 && (err == nil || !strings.Contains(string(out), "AccessDenied") || strings.Contains(string(out), "damaged")) {
			t.Errorf("after %d requests: %v\n%s", healthy, err, out)
		}
	}

	t.Log("a busy store ends no command")
	for _, args := range [][]string{{"backup", "--out", at + "patient"}, {"backup", "verify", series}} {
		s.Inject(s3.Refuse(http.StatusServiceUnavailable, "SlowDown"))
		c.outlasts(`"SlowDown" (status 503): "The test says so."; trying again`, func() { s.Inject(nil) }, args...)
	}

	t.Log("a restore survives broken connections, and needs no temporary file")
	s.Inject(cutDownloads(5 << 20))
	must(t, c.Kill("n1"))
	must(t, os.RemoveAll(c.DataDir("n1")))
	tmp := os.Getenv("TMPDIR")
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	c.says(0, "restored", "restore", series, "--data-dir", c.DataDir("n1"))
	t.Setenv("TMPDIR", tmp)
	s.Inject(nil)
	must(t, c.StartAll(t.Context()))
	c.says(0, `"last"`, "get", "--payload", strconv.FormatUint(last, 10))

	t.Log("a new cluster doesn't replace the backup, and damage is found")
	before = s.Versions(acme)
	startCluster(t, lab.Config{Nodes: 1}).says(1, "may be the only copy", "backup", "--out", at+"full")
	unchanged(before)
	before[1].Data[len(before[1].Data)/2] ^= 1
	s.Write(acme, before[1].Key, before[1].Data)
	c.says(1, at+before[1].Key, "backup", "verify", series)
	s.Remove(acme, before[1].Key)
	c.says(1, "are missing", "backup", "--series", series)
}
