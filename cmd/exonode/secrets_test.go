package main

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// findSecrets is `secrets PATH…`: it fails where a token or private key of these files and
// directories stands in any other file of the script, data directories and logs included,
// in what the nodes export, or in their metrics.
func findSecrets(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: secrets PATH…")
	}
	held := make(map[string]bool)
	var secrets [][]byte
	for _, arg := range args {
		ts.Check(filepath.WalkDir(ts.MkAbs(arg), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || d.Name() == ".gitignore" || d.Name() == cli.AuthorityFile {
				return err
			}
			held[path] = true
			if strings.HasSuffix(path, ".token") {
				_, secret, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(ts.ReadFile(path)), "exo_"), "_")
				secrets = append(secrets, []byte(secret))
				return nil
			}
			key, err := cli.ReadKey(path)
			if err != nil {
				return err
			}
			_, body, _ := strings.Cut(ts.ReadFile(path), "\n")
			secrets = append(secrets, []byte(body[:60])) // as PEM has it
			seed := key.Seed()
			secrets = append(secrets, seed, []byte(hex.EncodeToString(seed)), []byte(base64.StdEncoding.EncodeToString(seed)[:40]))
			return nil
		}))
	}
	search := func(where string, text []byte) {
		for _, secret := range secrets {
			if len(secret) < 32 {
				ts.Fatalf("a secret has %d bytes", len(secret))
			}
			if bytes.Contains(text, secret) {
				ts.Fatalf("a secret stands in %s", where)
			}
		}
	}
	files := 0
	ts.Check(filepath.WalkDir(ts.MkAbs("."), func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || held[path] {
			return err
		}
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) { // a running node has just renamed or deleted it
			return nil
		}
		files++
		search(path, text)
		return err
	}))
	for _, name := range []string{"n1", "n2"} {
		res, err := http.Get("http://" + ts.Getenv(name+"_api") + "/metrics")
		ts.Check(err)
		text, err := io.ReadAll(res.Body)
		ts.Check(err)
		ts.Check(res.Body.Close())
		if files < 10 || len(text) < 1000 {
			ts.Fatalf("searched %d files and %d bytes of metrics", files, len(text))
		}
		search("metrics of "+name, text)
	}
}

// giveSecret is `give SECRET OUT CALLER…`: callers, by the files of their tokens, give both
// nodes what is in SECRET wherever a call has a text, but for the calls by which events
// come. The answers go to OUT.
func giveSecret(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 3 {
		ts.Fatalf("usage: give SECRET OUT CALLER…")
	}
	secret := strings.TrimSpace(ts.ReadFile(args[0]))
	out, err := os.OpenFile(ts.MkAbs(args[1]), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	ts.Check(err)
	defer out.Close()
	calls := 0
	call := func(method, path string, body map[string]any) {
		text, err := json.Marshal(body)
		ts.Check(err)
		for _, api := range []string{"n1_api", "n2_api"} {
			for _, caller := range args[2:] {
				req, err := http.NewRequest(method, "http://"+ts.Getenv(api)+path, bytes.NewReader(text))
				ts.Check(err)
				req.Header.Set("Content-Type", "application/json")
				req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(ts.ReadFile(caller)))
				res, err := http.DefaultClient.Do(req)
				ts.Check(err)
				fmt.Fprintf(out, "%s %d ", strings.ReplaceAll(path, url.PathEscape(secret), "SECRET"), res.StatusCode)
				_, err = io.Copy(out, res.Body)
				ts.Check(errors.Join(err, res.Body.Close()))
				fmt.Fprintln(out)
				calls++
			}
		}
	}
	for _, path := range []string{"/v1/", "/v1/entries/", "/v1/entries?principal=", "/v1/lookup?source=x&id=", "/tile/", "/exonode.v1.AccessService/"} {
		call(http.MethodGet, path+url.PathEscape(secret), nil)
		call(http.MethodPost, path+url.PathEscape(secret), nil)
	}
	protoregistry.GlobalFiles.RangeFilesByPackage("exonode.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			methods := file.Services().Get(i).Methods()
			for j := range methods.Len() {
				m := methods.Get(j)
				if m.IsStreamingClient() || m.IsStreamingServer() || strings.HasPrefix(string(m.Name()), "Append") {
					continue
				}
				for _, body := range giving(m.Input(), secret) {
					call(http.MethodPost, fmt.Sprintf("/%s/%s", m.Parent().FullName(), m.Name()), body)
				}
			}
		}
		return true
	})
	if calls < 200 {
		ts.Fatalf("made %d calls", calls)
	}
}

// giving returns requests of a kind, each with the secret as another of its texts, and the
// others such that the node looks at it.
func giving(message protoreflect.MessageDescriptor, secret string) (bodies []map[string]any) {
	others := map[string]any{}
	for name, value := range map[string]any{"role": "submitter", "principal": "reader", "reason": "r", "workspace": "default", "source": "s", "kind": "agent.kill", "request": 1} {
		if message.Fields().ByName(protoreflect.Name(name)) != nil {
			others[name] = value
		}
	}
	with := func(f protoreflect.FieldDescriptor, value any) {
		body := maps.Clone(others)
		body[string(f.Name())] = value
		if f.IsList() {
			body[string(f.Name())] = []any{value}
		}
		bodies = append(bodies, body)
	}
	for i := range message.Fields().Len() {
		switch f := message.Fields().Get(i); {
		case f.IsMap():
		case f.Kind() == protoreflect.StringKind:
			with(f, secret)
		case f.Kind() == protoreflect.MessageKind:
			for _, inner := range giving(f.Message(), secret) {
				with(f, inner)
			}
		}
	}
	return bodies
}

// TestNoSecretRepeated gives each command a secret in place of its arguments, and of each
// flag's value: none says it again. With -short, it tries every 29th case.
func TestNoSecretRepeated(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	t.Setenv("EXONODE_ADDR", "127.0.0.1:1") // nobody listens there
	const hidden = "0123456789abcdef0123456789abcdef"
	cases := 0
	for _, secret := range []string{"exo_aaaaaaaaaa_" + hidden, "MC4CAQAwBQYDK2VwBCIEI" + hidden + "abcdefghijk", "-----BEGIN PRIVATE KEY-----\n" + hidden + "\n-----END PRIVATE KEY-----\n"} {
		give := func(args ...string) {
			if cases++; testing.Short() && cases%29 != 0 {
				return
			}
			var out bytes.Buffer
			run(t.Context(), args, strings.NewReader(""), &out, &out)
			if out.Len() == 0 || strings.Contains(out.String(), hidden) {
				t.Errorf("%q: %s", args, out.String())
			}
		}
		var walk func(*cobra.Command, []string)
		walk = func(c *cobra.Command, path []string) {
			for _, sub := range c.Commands() {
				walk(sub, append(slices.Clone(path), sub.Name()))
			}
			for n := range 3 {
				give(append(slices.Clone(path), slices.Repeat([]string{secret}, n+1)...)...)
			}
			c.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if f.Name != "help" && f.Name != "version" {
					give(append(slices.Clone(path), "--"+f.Name+"="+secret)...)
				}
			})
		}
		walk(newApp(nil, nil, nil).Root(), nil)
	}
}
