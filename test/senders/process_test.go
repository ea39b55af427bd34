package senders

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/exonode/exonode/test/kit/sites"
)

// settings say how to start an application.
type settings struct {
	addresses []string
	token     string
	// database is the URL for the application's connections, and drained is that for the sender's.
	database, drained string
	// hosts is a file that replaces /etc/hosts, or "".
	hosts string
}

// process is a running application, with its relay if it has one.
type process struct {
	*trial
	cmd, relay *exec.Cmd

	mu  sync.Mutex // is held during a request
	in  io.WriteCloser
	out *bufio.Scanner
}

// start starts the application, and waits until it takes requests. It continues with the queue of an earlier one.
func (tr *trial) start() *process {
	tr.t.Helper()
	p := &process{trial: tr}
	addresses := strings.Join(tr.settings.addresses, ",")
	if tr.sender.relayed {
		p.startRelay(addresses)
		addresses = relaySocket
	}
	p.cmd = tr.prepare(tr.sender.application(addresses))
	var err error
	p.in, err = p.cmd.StdinPipe()
	tr.Must(err)
	out, err := p.cmd.StdoutPipe()
	tr.Must(err)
	p.out = bufio.NewScanner(out)
	tr.Start("sender", p.cmd)
	p.add(nil)
	return p
}

func (p *process) startRelay(addresses string) {
	p.t.Helper()
	p.relay = p.Start("sender", p.prepare(p.Command("relay", "--data-dir", queueDir, "--listen", relaySocket, "--addr", addresses)))
	dir, err := os.Open(p.Dir)
	p.Must(err)
	defer dir.Close()
	socket := fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), strings.TrimPrefix(relaySocket, "unix:")) // the whole path may be too long
	p.Await(func() error {
		conn, err := net.Dial("unix", socket)
		if err != nil {
			return fmt.Errorf("the relay doesn't listen: %w", err)
		}
		return conn.Close()
	})
}

// prepare applies the settings to a command.
func (tr *trial) prepare(cmd *exec.Cmd) *exec.Cmd {
	s := tr.settings
	env := append(cmd.Env, "PATH="+os.Getenv("PATH"), "EXONODE_TOKEN_FILE="+s.token, "TEST_DATABASE_URL="+s.database, "DRAIN_DATABASE_URL="+s.drained)
	if s.hosts != "" {
		args := []string{"--map-root-user", "--mount", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, s.hosts}
		cmd = exec.Command("unshare", append(args, cmd.Args...)...)
	}
	cmd.Dir = tr.Dir
	cmd.Env = env
	return cmd
}

// stop lets the application end in order.
func (p *process) stop() {
	p.t.Helper()
	defer p.watchdog().Stop()
	p.Must(p.in.Close())
	p.Must(p.cmd.Wait())
	if p.relay != nil {
		p.Must(p.relay.Process.Signal(syscall.SIGTERM))
		p.Must(p.relay.Wait())
	}
}

// watchdog kills the application, unless the timer is stopped in time.
func (p *process) watchdog() *time.Timer {
	return time.AfterFunc(sites.Patience, func() {
		_ = p.cmd.Process.Kill() // it may have ended
		if p.relay != nil {
			_ = p.relay.Process.Kill()
		}
	})
}

// ask sends a request, and returns the application's error. It is safe for concurrent use.
func (p *process) ask(r request) error {
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	defer p.watchdog().Stop()
	if _, err := fmt.Fprintf(p.in, "%s\n", line); err != nil || !p.out.Scan() {
		return errors.New("the application has ended, or didn't answer")
	}
	if p.out.Text() != string(line) {
		return errors.New(p.out.Text())
	}
	return nil
}

// add hands over events of the usual kind.
func (p *process) add(numbers []int) {
	p.t.Helper()
	p.Must(p.ask(request{Numbers: numbers}))
}

// addOf hands over events of another kind.
func (p *process) addOf(kind string, numbers []int) {
	p.t.Helper()
	p.Must(p.ask(request{Numbers: numbers, Kind: kind}))
}

// retry runs the one command that offers all refused events again.
func (p *process) retry() {
	p.t.Helper()
	if p.sender.table != "" {
		p.Must(p.ask(request{Retry: true}))
		return
	}
	submit := []string{"submit", "--file", queueDir + "/dead.jsonl", "--timeout", sites.Patience.String()}
	if p.sender.relayed {
		p.Run(append(submit, "--addr", relaySocket)...)
	} else {
		p.Run(append(submit, "--addr", p.place.API, "--token-file", p.settings.token)...)
	}
}

// awaitReport waits until a line of the sender's log matches a pattern. Go's lines must be warnings or errors.
func (tr *trial) awaitReport(pattern string) {
	tr.t.Helper()
	wanted := regexp.MustCompile("(?i)" + pattern)
	tr.Await(func() error {
		log, err := os.ReadFile(tr.Log("sender"))
		tr.Must(err)
		for line := range strings.Lines(string(log)) {
			if wanted.MatchString(line) && !strings.Contains(line, "INFO") {
				return nil
			}
		}
		return fmt.Errorf("the sender has reported nothing that matches %q", pattern)
	})
}
