//go:build proxy

// Package proxy runs the commands through real proxies: .ci/nightly proxy.
package proxy

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

var binary = flag.String("binary", "", "the program exonode; exoguard must be beside it")

// lab is a cluster of three nodes. Their certificate names only localhost and 0.0.0.0, so clients can't
// use the addresses that the nodes announce.
type lab struct {
	dir   string
	nodes []string // their API addresses
}

func newLab(t *testing.T) *lab {
	l := &lab{dir: t.TempDir()}
	l.must(t, `openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout proxy.key -out proxy.crt -subj /CN=test \
		-addext subjectAltName=DNS:localhost,IP:0.0.0.0
	cp proxy.crt ca.crt; cat proxy.crt proxy.key >proxy.pem
	exonode init --environment development --principal ann=operator,auditor,submitter`)
	seed := "127.0.0.1:" + freePort(t)
	for i, peer := range []string{seed, "127.0.0.1:" + freePort(t), "127.0.0.1:" + freePort(t)} {
		l.nodes = append(l.nodes, "127.0.0.1:"+freePort(t))
		l.start(t, l.nodes[i], fmt.Sprintf(`exonode serve --cluster cluster.json --data-dir n%d --name n%[1]d --bootstrap-expect 3 --seeds %s \
			--peer-listen %s --gossip-listen 127.0.0.1:%s --api-listen %s --tls-cert proxy.crt --tls-key proxy.key`,
			i, seed, peer, freePort(t), l.nodes[i]))
	}
	l.must(t, "exonode ready --wait --tls-ca ca.crt --addr "+strings.ReplaceAll(strings.Join(l.nodes, ","), "127.0.0.1", "localhost"))
	return l
}

func freePort(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
}

// shell returns a command for a script. When ctx ends, the script's processes are killed.
func (l *lab) shell(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-euc", script)
	cmd.Dir, cmd.Env = l.dir, []string{"HOME=" + l.dir, "PATH=" + filepath.Dir(*binary) + ":" + os.Getenv("PATH") + ":/usr/sbin"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// must runs a script, in which "fails TEXT COMMAND" expects an error with a text.
func (l *lab) must(t *testing.T, script string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	const fails = `fails() { if "${@:2}" >out 2>&1 || ! grep -q -e "$1" out; then cat out; return 1; fi; }; set -x; `
	if out, err := l.shell(ctx, fails+script).CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
}

// start runs a server until the test ends, and waits until it listens.
func (l *lab) start(t *testing.T, addr, command string) {
	t.Helper()
	cmd := l.shell(t.Context(), "exec "+command+" >>"+l.logFile(addr)+" 2>&1")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait()
		if t.Failed() {
			log := l.log(t, addr)
			t.Logf("%s:\n%s", command, log[max(0, len(log)-1500):])
		}
	})
	l.must(t, "until (: </dev/tcp/"+strings.Replace(addr, ":", "/", 1)+") 2>/dev/null; do kill -0 "+fmt.Sprint(cmd.Process.Pid)+"; sleep .05; done")
}

func (l *lab) logFile(addr string) string {
	_, port, _ := strings.Cut(addr, ":")
	return filepath.Join(l.dir, port+".log")
}

// log returns the output of the server at an address.
func (l *lab) log(t *testing.T, addr string) string {
	text, err := os.ReadFile(l.logFile(addr))
	if err != nil {
		t.Error(err)
	}
	return string(text)
}

// programs says how to run each proxy. In the command and the file, FILE, PORT and CONFIG are replaced. Each proxy logs
// the status of a response as in `"status":200`, and makes no connection except to the nodes.
var programs = map[string]struct{ command, file string }{
	"nginx": {
		"nginx -e stderr -p . -c FILE",
		`daemon off; master_process off; pid nginx.pid; events {} http { log_format short '"status":$status $request';
		access_log PORT.log short; client_body_temp_path t1; proxy_temp_path t2; fastcgi_temp_path t3; uwsgi_temp_path t4;
		scgi_temp_path t5; CONFIG }`,
	},
	"haproxy": {
		"haproxy -db -f FILE",
		"defaults\n log stdout format raw local0\nCONFIG",
	},
	"caddy": {
		"caddy run --adapter caddyfile --config FILE",
		"{\n admin off\n auto_https off\n}\nCONFIG",
	},
	"traefik": {
		"traefik --global.checkNewVersion=false --global.sendAnonymousUsage=false --accessLog.format=json " +
			"--entryPoints.websecure.address=127.0.0.1:PORT --providers.file.filename=FILE",
		"CONFIG",
	},
}

// proxy starts a program with a configuration in the guide's terms, and returns its address.
func (l *lab) proxy(t *testing.T, program, config string) string {
	port := freePort(t)
	config = strings.NewReplacer(
		"host1:7482", l.nodes[0], "host2:7482", l.nodes[1], "host3:7482", l.nodes[2], "/etc/exonode", l.dir,
		"exonode.example.com", "localhost", "listen 443", "listen 127.0.0.1:"+port, "bind :443", "bind 127.0.0.1:"+port,
		":443 {", ":"+port+" {\n bind 127.0.0.1\n log",
		"mode http\n", "mode http\n log-format '\"status\":%ST %r'\n",
	).Replace(config)
	file := filepath.Join(l.dir, port+".yaml") // only Traefik cares about the extension
	fill := strings.NewReplacer("FILE", file, "PORT", port, "CONFIG", config).Replace
	if err := os.WriteFile(file, []byte(fill(programs[program].file)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	l.start(t, "127.0.0.1:"+port, fill(programs[program].command))
	if program == "traefik" { // it listens before it has read its routes
		l.must(t, fmt.Sprintf(`until printf 'GET /livez HTTP/1.0\r\nHost: localhost\r\n\r\n' |
			openssl s_client -quiet -connect 127.0.0.1:%s -servername localhost 2>&1 | grep -q '200 OK'; do sleep .05; done`, port))
	}
	return "localhost:" + port
}

// fromGuide returns the guide's configuration for a program: the first block under its heading.
func fromGuide(t *testing.T, program string) string {
	page, err := os.ReadFile("../../docs/run/PROXIES.md")
	block := regexp.MustCompile("(?si)## " + program + "\n.*?```[a-z]+\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatalf("the guide has no configuration for %s: %v", program, err)
	}
	return string(block[1])
}
