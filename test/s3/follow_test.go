package s3_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/test/s3"
)

// writer is a process of `backup follow`.
type writer struct {
	t    *testing.T
	log  string
	kill func()
}

func (c *cluster) follow(args ...string) *writer {
	w := &writer{t: c.t, log: filepath.Join(c.t.TempDir(), "log")}
	log, err := os.Create(w.log)
	must(c.t, err)
	defer log.Close()
	cmd := c.command(append([]string{"backup", "follow"}, args...)...)
	cmd.Stderr = log
	must(c.t, cmd.Start())
	w.kill = sync.OnceFunc(func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	})
	c.t.Cleanup(w.kill)
	return w
}

func (w *writer) says(words string) {
	w.t.Helper()
	await(w.t, func() error {
		said, err := os.ReadFile(w.log)
		if err == nil && !bytes.Contains(said, []byte(words)) {
			return fmt.Errorf("the writer hasn't said %q:\n%s", words, said)
		}
		return err
	})
}

func TestFollowingBackup(t *testing.T) {
	s := startAcme(t)
	c := startCluster(t, lab.Config{Nodes: 1, Policy: []byte("environment: development\nerasable_names: true\n")})
	const location = "s3://" + acme + "/backups"
	// The person acts in one event, and is the subject of another. The third event stays.
	const person = "user/ada-tester"
	pay := func(actor, subject, note string) {
		e := chain.Event{Source: "shop", Kind: "order.paid", Subject: subject, ContentType: "application/json", Payload: fmt.Appendf(nil, "%q", note)}
		e.SetActor(actor)
		must(t, c.client.AppendBatch(t.Context(), []chain.Event{e})[0].Err)
	}
	pay(person, "order/of-ada", "Ada has paid")
	pay("user/the-clerk", person, "Ada was billed")
	pay("user/bob-tester", "order/of-bob", "Bob has paid")
	forgotten := []string{person, "order/of-ada", "Ada has paid", "user/the-clerk", "Ada was billed"}
	remaining := []string{"order.paid", "user/bob-tester", "order/of-bob", "Bob has paid"}
	texts := slices.Concat(forgotten, remaining)
	search := func(data []byte) []string {
		return slices.DeleteFunc(slices.Clone(texts), func(text string) bool { return !bytes.Contains(data, []byte(text)) })
	}
	identity, err := age.GenerateX25519Identity()
	must(t, err)
	key := filepath.Join(t.TempDir(), "key")
	must(t, os.WriteFile(key, []byte(identity.String()), 0o600))
	flags := []string{location, "--every", "1s", "--keep", "8s", "--recipient", identity.Recipient().String()}
	// decrypted returns all parts, with their old versions.
	decrypted := func() (all []byte) {
		for _, v := range s.Versions(acme) {
			if found := search(v.Data); len(found) > 0 {
				t.Errorf("%s has %q in the clear", v.Key, found)
			}
			if !strings.HasSuffix(v.Key, ".age") {
				continue
			}
			compressed, err := age.Decrypt(bytes.NewReader(v.Data), identity)
			must(t, err)
			plain, err := zstd.NewReader(compressed, zstd.WithDecoderConcurrency(1))
			must(t, err)
			part, err := io.ReadAll(plain)
			must(t, err)
			all = append(all, part...)
		}
		return all
	}

	t.Log("the writer outlasts a full bucket, and a refusal to delete")
	s.Inject(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodDelete {
			s3.Refuse(http.StatusForbidden, "AccessDenied")(w, r, server)
			return
		}
		server.ServeHTTP(w, r)
	})
	s.SetFull(acme, true)
	w := c.follow(flags...)
	w.says("the bucket is full")
	s.SetFull(acme, false)
	w.says("is not deleted yet")
	w.kill()
	if found := search(decrypted()); !slices.Equal(found, texts) {
		t.Fatalf("the backups have %q, want %q", found, texts)
	}

	t.Log("an erased person leaves the bucket, and its old versions too")
	c.says(0, "", "redact", "--person", person, "--others", "include", "--reason", "asked", "--yes")
	var newest string
	for _, v := range s.Versions(acme) {
		s.Write(acme, v.Key, v.Data)
		newest = max(newest, v.Key)
	}
	s.Inject(nil)
	w = c.follow(flags...)
	w.says("up to date")
	c.submit("order.paid", `"last"`)
	w.says("deleted series " + strings.TrimSuffix(strings.TrimPrefix(newest, "backups/series-"), ".backup"))
	w.kill()
	if found := search(decrypted()); !slices.Equal(found, remaining) {
		t.Errorf("the backups have %q, want %q", found, remaining)
	}
	c.says(0, "restored", "restore", location, "--identity", key, "--data-dir", t.TempDir())
}
