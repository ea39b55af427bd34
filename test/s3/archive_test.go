package s3_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/node/ledger/segments"
	"github.com/exonode/exonode/test/kit/residue"
	"github.com/exonode/exonode/test/s3"
)

// startWithHistory starts three nodes, and returns an entry that only the bucket has. Its payload has the text "needle".
// The entry before it is a secret.
func startWithHistory(t *testing.T) (a *archived, old uint64) {
	s := s3.Start(t)
	a = startArchived(t, s, s.NewBucket(s3.Locked), 3)
	a.add(2000, "old")
	hidden, old := a.add(1, secret), a.add(1, "needle")
	for old != hidden+1 { // the cluster has written an entry of its own
		a.redact(0, "", hidden)
		hidden, old = a.add(1, secret), a.add(1, "needle")
	}
	a.awaitStub(old, false)
	a.add(kept, "new")
	a.awaitStub(old, true)
	return a, old
}

// TestArchiveReads uses entries that only the bucket has, in every way.
func TestArchiveReads(t *testing.T) {
	a, old := startWithHistory(t)
	file := func(name string) string { return filepath.Join(a.Dir(), name) }

	t.Log("headers and checkpoints are locked, and payloads aren't")
	a.awaitWell()
	for _, v := range a.server.Versions(a.bucket) {
		mode, _, _ := a.server.Client.GetObjectRetention(t.Context(), a.bucket, v.Key, v.ID) // it fails without a lock
		if locked := mode != nil && *mode == minio.Compliance; locked != slices.Contains([]string{".headers", ".txt"}, path.Ext(v.Key)) {
			t.Errorf("it is %t that %s is locked", locked, v.Key)
		}
	}

	t.Log("a redaction reaches old versions")
	payloads, err := a.object(old-1, ".payloads")
	must(t, err)
	a.server.Write(a.bucket, payloads.Key, payloads.Data)
	if !slices.ContainsFunc(a.copies(secret), func(place string) bool { return strings.HasPrefix(place, payloads.Key) }) {
		t.Fatal("the search doesn't find the secret in the bucket")
	}
	a.redact(0, "", old-1)
	a.checkGone(secret)

	t.Log("commands reach the entries")
	a.says(0, "needle", "get", "--payload", fmt.Sprint(old))
	for _, search := range [][]string{{"--subject", "needle"}, {"--text", "needle"}, {"--where", `data.note == "needle"`}} {
		a.says(0, "needle", append([]string{"list", "-o", "json"}, search...)...)
	}
	a.says(0, "", "trust", "export", "--out", file("trust.txt"))
	a.says(0, "", "receipt", fmt.Sprint(old), "--envelope", "--out", file("receipt"))
	a.says(0, "needle", "receipt", "verify", file("receipt"), "--trust", file("trust.txt"))
	a.says(0, "", "export", "--out", file("chain.jsonl"))
	a.says(0, "", "verify", "--file", file("chain.jsonl"))
	a.says(0, "wrote", "backup", "--out", file("full.backup"))
	a.says(0, "", "backup", "verify", file("full.backup"))
	a.says(0, "", "verify")
	if export, err := os.ReadFile(file("chain.jsonl")); !bytes.Contains(export, []byte("needle")) {
		t.Errorf("the export lacks the entry: %v", err)
	}

	t.Log("a new node takes the entries from the bucket, and doesn't keep them")
	a.add(segments.Length, "bulk") // a node that catches up closes only full segments
	for range 450 {                // Raft's log must lose its beginning
		a.add(1, "single")
	}
	a.awaitWell()
	fetched := make(chan struct{}, 1)
	a.server.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if a.hosts[r.Host] == "n4" && r.Method == http.MethodGet && covers(r.URL.Path, old, ".payloads") && !slices.ContainsFunc(a.files("n4"), func(f string) bool { return covers(f, old, ".payloads") }) {
			select {
			case fetched <- struct{}{}:
			default:
			}
		}
		server.ServeHTTP(w, r)
	})
	_, err = a.Add()
	must(t, err)
	a.start("n4")
	a.awaitStub(old, true)
	if len(fetched) == 0 {
		t.Error("n4 has asked the bucket for nothing that it lacked")
	}
	await(t, func() error {
		s, err := a.on("n4").Status(t.Context())
		if err != nil {
			return err
		}
		u := s.Storage.Usage
		if u.Archived.Entries < segments.Length {
			return fmt.Errorf("n4 keeps too many entries: %q", a.files("n4"))
		}
		t.Logf("n4 has %+v plain, %+v compressed and %+v archived", u.Plain, u.Compressed, u.Archived)
		return nil
	})
	a.checkEntries("n4")
	a.checkGone(secret)
	a.checkUndamaged()

	t.Log("a node without its indexes rebuilds them")
	must(t, os.RemoveAll(filepath.Join(a.DataDir("n2"), "ledger", "db")))
	must(t, a.StartAll(t.Context()))
	await(t, func() error {
		out, _ := a.command("list", "--workspace", "system", "--kind", "cluster.repair", "-o", "json").Output()
		if !strings.Contains(string(out), "rebuild") {
			return fmt.Errorf("no entry records a rebuild: %s", out)
		}
		return nil
	})
	a.checkEntries("n2")
	a.awaitStub(old, true)
	a.checkGone(secret)
}

// TestArchiveFaults breaks the bucket in each way. Writes continue, and status names the problem until it is over.
func TestArchiveFaults(t *testing.T) {
	a, old := startWithHistory(t)
	s, stop := a.server, a.startLoad(false)
	restart := func(name string) { // which empties its cache
		must(t, a.Kill(name))
		a.start(name)
	}
	unreadable := func(name string) {
		t.Helper()
		restart(name)
		if _, err := a.on(name).Get(t.Context(), old); err == nil || !strings.Contains(err.Error(), "archive") {
			t.Errorf("read an archived entry: %v, want an error about the archive", err)
		}
	}

	t.Log("down")
	s.Inject(s3.Down)
	a.awaitProblem(api.ArchiveUnavailable, a.bucket)
	unreadable(a.withRole("Leader"))
	a.add(100, "down")
	a.redact(4, "archive", a.add(1, secret+" while down"))
	s.Inject(nil)
	a.awaitWell()

	t.Log("busy during a backup")
	s.Inject(s3.Refuse(http.StatusServiceUnavailable, "SlowDown"))
	reader := a.withRole("Follower")
	restart(reader)
	a.outlasts("trying again", func() { s.Inject(nil) }, "backup", "--node", reader, "--timeout", "10s", "--out", filepath.Join(a.Dir(), "busy.backup"))
	a.awaitWell()

	t.Log("slow, and then silent")
	s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		<-time.After(200 * time.Millisecond)
		server.ServeHTTP(w, r)
	})
	a.awaitStub(a.add(100, "slow"), false)
	s.Inject(s3.Hang)
	restart(a.withRole("Leader"))
	a.add(100, "silent")
	a.awaitProblem(api.ArchiveUnavailable, a.bucket)
	s.Inject(nil)
	a.awaitWell()

	t.Log("full")
	s.SetFull(a.bucket, true)
	a.awaitProblem(api.ArchiveUnavailable, "the bucket is full")
	a.add(100, "full")
	a.says(0, "needle", "get", "--payload", fmt.Sprint(old))
	s.SetFull(a.bucket, false)
	a.awaitWell()
	stop() // nodes must keep the next entries

	spoil := func(how string, v s3.Version) {
		if how == "missing" {
			s.Remove(a.bucket, v.Key)
			return
		}
		changed := bytes.Clone(v.Data)
		changed[20] ^= 1 // in the first block
		s.Write(a.bucket, v.Key, changed)
	}
	for _, how := range []string{"changed", "missing"} {
		for _, suffix := range []string{".headers", ".payloads"} {
			t.Logf("%s %s, which the leader replaces", how, suffix)
			recent := a.add(1, "recent")
			a.awaitStub(recent, false)
			right, err := a.object(recent, suffix)
			must(t, err)
			spoil(how, right)
			await(t, func() error {
				now, err := a.object(recent, suffix)
				if err == nil && !bytes.Equal(now.Data, right.Data) {
					err = fmt.Errorf("%s is still changed", now.Key)
				}
				return err
			})

			t.Logf("%s %s, which was the only copy", how, suffix)
			right, err = a.object(old, suffix)
			must(t, err)
			spoil(how, right)
			a.add(1, "wakes the nodes")
			a.awaitProblem(api.ArchiveObject, path.Base(right.Key))
			if how == "missing" {
				unreadable(a.withRole("Follower"))
			}
			s.Write(a.bucket, right.Key, right.Data)
			a.awaitWell()
		}
	}
	a.redact(0, "", old-1)
	a.checkGone(secret)
	for _, name := range a.running() {
		a.checkEntries(name)
	}
	a.checkUndamaged()
}

// TestArchiveRetention checks that redact names a lock that keeps an old version.
func TestArchiveRetention(t *testing.T) {
	s := s3.Start(t)
	bucket := s.NewBucket(s3.Locked)
	must(t, s.Client.SetObjectLockConfig(t.Context(), bucket, new(minio.Compliance), new(uint(1)), new(minio.Days)))
	a := startArchived(t, s, bucket, 1)
	seq := a.add(1, secret)
	a.awaitStub(seq, false)
	a.redact(4, "locked", seq)
	a.awaitProblem(api.ArchiveErasure, "locked")
	if found := a.copies(secret); len(found) != 1 || !strings.Contains(found[0], " in version ") {
		t.Errorf("the payload is in %q, want only the locked version", found)
	}
	a.awaitStub(a.add(1, "later"), false)
	a.checkEntries("n1")
}

// TestArchiveRestore restores a backup beside the archive of the lost cluster.
func TestArchiveRestore(t *testing.T) {
	s := s3.Start(t)
	lost := startArchived(t, s, s.NewBucket(s3.Locked), 1)
	seq := lost.add(1, secret)
	lost.awaitStub(seq, false)
	backup := filepath.Join(t.TempDir(), "full.backup")
	lost.says(0, "wrote", "backup", "--out", backup)
	var later []uint64 // each in an object of its own
	for range 2 {
		seq := lost.add(1, secret+" after the backup")
		lost.awaitStub(seq, false)
		later = append(later, seq)
	}
	must(t, lost.Kill("n1"))
	must(t, os.RemoveAll(lost.DataDir("n1")))
	for _, seq := range later {
		delete(lost.payloads, seq)
	}
	moved, err := lost.object(later[0], ".payloads")
	must(t, err)

	a := lost // the lab starts the restored directory with the same flags
	a.says(0, "restored", "restore", backup, "--data-dir", a.DataDir("n1"))
	before := s.Versions(a.bucket)
	a.start("n1")
	a.client, err = client.New(client.Config{Addresses: a.Addrs()})
	must(t, err)
	defer a.client.Close()
	restored := a.add(10, "restored")
	a.redact(4, "belongs to epoch", seq)
	a.awaitProblem(api.ArchiveOwner, "belongs to epoch")
	await(t, func() error {
		if !slices.ContainsFunc(a.files("n1"), func(file string) bool { return covers(file, restored, ".payloads") }) {
			return errors.New("the new entries aren't compressed")
		}
		return nil
	})
	if now := s.Versions(a.bucket); !slices.EqualFunc(before, now, func(a, b s3.Version) bool { return a.ID == b.ID }) {
		t.Fatalf("the restored cluster has changed the archive: it had %d versions, and has %d", len(before), len(now))
	}

	a.says(0, "now belongs to this cluster", "cluster", "take-archive", a.location(), "--yes")
	a.awaitStub(restored, false)
	a.redact(4, "exonode export --archive", seq)

	t.Log("one object is only moved, and the others are removed as the guide says")
	s.Remove(a.bucket, moved.Key)
	saved := t.TempDir()
	steps := blockWith(t, "run/archive.md", "mc rm --versions")
	follow := func(steps, key string) {
		name := a.bucket + "/" + strings.TrimSuffix(key, ".payloads")
		runSteps(t, s, steps, "acme-archive/exonode/CHAIN/segments/NAME", name, "/var/backups/old-history", saved)
	}
	await(t, func() error {
		a.add(1, "wakes the node")
		all, err := a.problems()
		for _, p := range all {
			if strings.Contains(p.Text, "versions of deleted objects") {
				return nil
			}
			key, _, named := strings.Cut(p.Text, " belongs to a history")
			_, missing := s.Client.StatObject(t.Context(), a.bucket, "chain/"+key, minio.StatObjectOptions{})
			if named && missing == nil {
				follow(steps, "chain/"+key)
			}
		}
		return errors.Join(err, fmt.Errorf("no problem names the moved object: %v", all))
	})
	a.redact(4, strings.TrimPrefix(moved.Key, "chain/"), seq)
	if file, err := residue.Find(saved, secret); file == "" {
		t.Fatalf("the guide's steps have saved no payload: %v", err)
	}
	if left := a.copies(secret); len(left) != 1 {
		t.Fatalf("the secret is in %q, want only the moved object", left)
	}
	lines := strings.Split(strings.TrimSpace(steps), "\n")
	follow(lines[0]+"\n"+lines[len(lines)-1], moved.Key)
	a.awaitWell()
	a.redact(0, "", seq)
	a.checkGone(secret)
	a.checkEntries("n1")
	a.checkUndamaged()
}

// TestArchiveRefill empties the bucket as a lifecycle rule would, and refills it from a backup that is older than a redaction.
func TestArchiveRefill(t *testing.T) {
	a, old := startWithHistory(t)
	s, series := a.server, "s3://"+a.server.NewBucket(s3.Plain)+"/backups"
	a.says(0, "wrote", "backup", "--series", series)
	a.redact(0, "", old-1)
	a.awaitWell()

	s.Inject(s3.Down) // so that the nodes see all deletions at once
	for _, v := range s.Versions(a.bucket) {
		if v.Current {
			s.Remove(a.bucket, v.Key)
		}
	}
	s.Inject(nil)
	a.add(1, "wakes the nodes")
	a.awaitProblem(api.ArchiveObject, "")
	a.says(4, "refill-archive", "status")
	a.says(1, "name a backup with --from", "cluster", "refill-archive")
	a.says(0, "no missing or damaged object", "cluster", "refill-archive", "--from", series)

	a.awaitWell()
	a.checkGone(secret)
	later := a.add(1, "later")
	a.awaitStub(later, false)
	a.add(kept, "new")
	a.awaitStub(later, true)
	for _, name := range a.running() {
		a.checkEntries(name)
	}
	a.checkUndamaged()
}
