//level:full
//race:never

package nodes

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/nodeapi"
)

// secretMark is part of every secret that a site writes.
const secretMark = "HUSH"

// reloaded is a file that a node follows.
type reloaded struct {
	name string
	// by is the flag or the setting that names the file.
	by string
	// content returns a different text for each n. Replacing version 0 with version 1 must record says.
	content func(n int) string
	says    string
}

// site is a working directory with every file that a node can follow.
type site struct {
	t     *testing.T
	ctx   context.Context
	url   string // of a server that accepts everything
	files []reloaded
	// triesNextStart sets Config.NextStart, whose findings come a little later than those of a reload.
	triesNextStart bool
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newSite(t *testing.T) *site {
	t.Chdir(t.TempDir())
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_WEB_IDENTITY_TOKEN_FILE", "MINIO_ROOT_USER", "MINIO_ACCESS_KEY"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", "aws-credentials")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(receiver.Close)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	s := &site{t: t, ctx: ctx, url: receiver.URL}
	s.files = s.allFiles()
	must(t, os.Mkdir("account", 0o700))
	for _, f := range s.files {
		s.write(f.name, f.content(0))
	}
	create := initCommand(&cli.App{Printer: cli.Printer{Stdout: io.Discard, Stderr: io.Discard, Output: "text"}, Stdin: strings.NewReader("")})
	create.SetArgs([]string{"--environment", "development"})
	must(t, create.ExecuteContext(ctx))
	return s
}

func (s *site) allFiles() []reloaded {
	secret := func(n int) string {
		return secretMark + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{byte(n)}, 30))
	}
	token := func(n int) string { return fmt.Sprintf("exo_aaaaaaaaaa_%s%031d", secretMark, n) }
	destinations := func(n int) string {
		return strings.NewReplacer("HTTPS", strings.Replace(s.url, "http:", "https:", 1), "HTTP", s.url, "NONE", "filter: {kind: no.such}").Replace(fmt.Sprintf(`
hook: {webhook: 'HTTP/%s%d', secret-file: forward.secret, NONE}
siem: {http: 'HTTPS', format: json, headers-file: headers, ca: forward-ca.pem, cert: forward.pem, key: forward.pem, NONE}
lake: {bucket: 's3://lake/a?region=us-east-1&endpoint=HTTP', NONE}
copy%[2]d: {directory: ., NONE}`, secretMark, n))
	}
	hooks := func(n int) string {
		return fmt.Sprintf("signed: {mapping: github, secret-file: hook.secret, token-file: hook.token}\nmapped: {mapping: mapping.yaml}\nhook%d: {kind: a.b}", n)
	}
	witnesses := func(n int) string {
		text := fmt.Sprintf("witness w0 %s %s/%s\n", s.key(checkpoint.Cosigner, 0), s.url, secretMark)
		if n == 0 {
			text += fmt.Sprintf("witness w1 %s %s\n", s.key(checkpoint.Cosigner, 1), s.url)
		}
		return text + "quorum w0\n"
	}
	logs := func(n int) string { return "log " + s.key(checkpoint.Log, n) + "\nquorum none\n" }
	return []reloaded{
		{"api.pem", "--tls-cert --tls-key", s.certificate, "added certificate"},
		{"witnesses", "--witnesses", witnesses, "removed witness w1"},
		{"logs", "--witness-logs", logs, "added witnessed log key1"},
		{"webhook.secret", "--webhook-secret-file", secret, "reloaded secret in webhook.secret"},
		{"account/token", "--kubernetes-account", secret, "reloaded token in account/token"},
		{"account/ca.crt", "--kubernetes-account", s.certificate, "reloaded authorities in account/ca.crt"},
		{"hooks.yaml", "--hooks", hooks, "added hook hook1; removed hook hook0"},
		{"hook.secret", "secret-file", secret, "reloaded secret-file of hook signed"},
		{"hook.token", "token-file", token, "reloaded token-file of hook signed"},
		{"mapping.yaml", "mapping", func(n int) string { return fmt.Sprintf("kind: a.b%d", n) }, "changed hook mapped"},
		{"forward.yaml", "--forward", destinations, "changed forward hook; added forward copy1; removed forward copy0"},
		{"forward.secret", "secret-file", secret, "forward.secret"},
		{"headers", "headers-file", func(n int) string { return "Authorization: Bearer " + secret(n) }, "reloaded headers in"},
		{"forward-ca.pem", "ca", s.certificate, "added authorities"},
		{"forward.pem", "cert key", s.certificate, "added certificate"},
		{"traces-ca.pem", "OTEL_EXPORTER_OTLP_CERTIFICATE", s.certificate, "added authorities"},
		{"traces.pem", "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE OTEL_EXPORTER_OTLP_CLIENT_KEY", s.certificate, "added certificate"},
		{"aws-credentials", "AWS_SHARED_CREDENTIALS_FILE", func(n int) string {
			return "[default]\naws_access_key_id = a\naws_secret_access_key = " + secret(n)
		}, "reloaded credentials for S3 in aws-credentials"},
	}
}

func (s *site) key(kind checkpoint.KeyType, n int) string {
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(n)}, ed25519.SeedSize))
	key := checkpoint.Key{Name: fmt.Sprint("key", n), Type: kind, Public: private.Public().(ed25519.PublicKey)}
	return key.String()
}

// certificate returns a new certificate with its key.
func (s *site) certificate(int) string {
	public, private, err := ed25519.GenerateKey(nil)
	must(s.t, err)
	template := &x509.Certificate{DNSNames: []string{"localhost"}, NotAfter: time.Now().Add(24 * time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(s.t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	must(s.t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})) + string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
}

// write replaces a file in one step, since the node may read it at any time.
func (s *site) write(name, text string) {
	must(s.t, os.WriteFile("next", []byte(text), 0o600))
	must(s.t, os.Rename("next", name))
}

// commandLine returns the arguments of serve, and its variables.
func (s *site) commandLine() (args []string, env map[string]string) {
	args = strings.Fields(`--data-dir data --bootstrap-expect 1 --timing loopback --no-checkpoints
		--api-listen 127.0.0.1:0 --peer-listen 127.0.0.1:0 --gossip-listen 127.0.0.1:0 --kubernetes-account account --webhook-url ` + s.url + "/" + secretMark)
	env = make(map[string]string)
	for _, f := range s.files {
		for by := range strings.FieldsSeq(f.by) {
			env[by] = f.name
			if strings.HasPrefix(by, "--") && by != "--kubernetes-account" {
				args = append(args, by, f.name)
			}
		}
	}
	return args, env
}

// configure reads the settings and files as serve does.
func (s *site) configure(log *slog.Logger, more ...string) (_ *cli.App, cfg node.Config, err error) {
	args, env := s.commandLine()
	a := &cli.App{Printer: cli.Printer{Stdout: io.Discard, Stderr: io.Discard}}
	var f serveFlags
	err = errors.New("the settings are invalid")
	cmd := &cobra.Command{Use: "serve", Run: func(cmd *cobra.Command, _ []string) {
		_, badLog := NewLogger(io.Discard, f.logLevel, f.logFormat)
		cfg, err = f.config(a, log)
		err = errors.Join(err, badLog, f.check())
		if s.triesNextStart {
			cfg.NextStart = newNextStart(a, cmd, &f, cfg).try
		}
	}}
	f.register(cmd)
	a.Groups = []cli.Group{{Commands: func(*cli.App) []*cobra.Command { return []*cobra.Command{cmd} }}}
	a.Run(s.ctx, slices.Concat([]string{"serve"}, args, more))
	collectorClient(&a.Files, func(name string) string { return env[name] })
	return a, cfg, err
}

// served is a running node of a site.
type served struct {
	*site
	node *node.Node
	app  *cli.App
	// warnings receives the messages of the node's warnings.
	warnings chan string
	stop     func()
	// read is the size of the chain that next has read.
	read uint64
}

func (s *site) start(more ...string) *served { return s.startWith(func(*node.Config) {}, more...) }

// startWith lets a function change the configuration.
func (s *site) startWith(adapt func(*node.Config), more ...string) *served {
	n := &served{site: s, warnings: make(chan string, 1000)}
	notice := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.MessageKey {
			wait.Wake(n.warnings, a.Value.String())
		}
		return a
	}
	log := slog.New(slog.NewTextHandler(s.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: notice}))
	app, cfg, err := s.configure(log, more...)
	must(s.t, err)
	adapt(&cfg)
	n.app = app
	n.node, err = node.New(cfg)
	must(s.t, err)
	n.read = n.node.View().Head().Size
	ctx, cancel := context.WithCancel(s.ctx)
	done := make(chan error, 1)
	go func() { done <- n.node.Run(ctx) }()
	n.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			s.t.Error(err)
		}
	})
	s.t.Cleanup(n.stop)
	return n
}

// next waits for the next entry of a kind, and returns its payload.
func (n *served) next(kind string) []byte {
	n.t.Helper()
	for {
		size := n.node.View().Head().Size
		for r, err := range n.node.Scan(n.ctx, chain.Filter{Kind: kind}, n.read, size, false) {
			must(n.t, err)
			envelope, err := chain.DecodeEnvelope(r.Envelope)
			must(n.t, err)
			n.read = r.Sequence + 1
			return envelope.Payload
		}
		if !wait.On(n.ctx, n.node.Grown(size)) {
			n.t.Fatalf("the node recorded no %s", kind)
		}
	}
}

// nextConfig returns the sources of the next boot.config.
func (n *served) nextConfig() string {
	n.t.Helper()
	payload := n.next(catalog.KindBootConfig)
	if bytes.Contains(payload, []byte(secretMark)) {
		n.t.Errorf("the chain has a secret: %s", payload)
	}
	var config catalog.BootConfig
	must(n.t, json.Unmarshal(payload, &config))
	return strings.Join(config.Sources, "; ")
}

// replace writes a file, and has the node check its files, as on SIGHUP.
func (n *served) replace(name, text string) {
	n.write(name, text)
	n.app.Files.Check(n.ctx)
}

func (n *served) status() nodeapi.Status {
	status, err := n.node.Status(n.ctx)
	must(n.t, err)
	return status
}

// awaitWarning waits until the node has logged a text.
func (n *served) awaitWarning(text string) {
	n.t.Helper()
	for {
		select {
		case message := <-n.warnings:
			if strings.Contains(message, text) {
				return
			}
		case <-n.ctx.Done():
			n.t.Fatalf("the node never warned %q", text)
		}
	}
}
