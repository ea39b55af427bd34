package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Ended describes a process that ended by itself.
type Ended struct {
	Name string
	Err  error
	// Log is the path of the process's log.
	Log string
}

// process is a run of the node program.
type process struct {
	cmd *exec.Cmd

	done   chan struct{} // closed after Wait
	err    error         // returned by Wait; valid after done is closed
	wanted bool          // this process stopped it
	ended  time.Time     // when Wait returned; valid after done is closed
}

// Environment returns the environment for the lab's processes. It is that of the caller, without
// settings for other nodes and clusters, which may also come from a config file. The name of a
// planted bug stays.
func Environment() []string {
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "EXONODE_") && !strings.HasPrefix(v, "EXONODE_PLANTED=")
	})
	return append(env, "EXONODE_CONFIG="+os.DevNull)
}

func (l *Lab) run(name, binary string, args []string) (*process, error) {
	log, err := os.OpenFile(l.LogFile(name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the log of %s: %w", name, err)
	}
	p := &process{cmd: exec.Command(binary, args...), done: make(chan struct{})}
	p.cmd.Env = append(Environment(), l.cfg.Env...)
	p.cmd.Stdout = log
	p.cmd.Stderr = log
	// With a group of its own, the node doesn't get the terminal's Ctrl-C: this process stops it in order.
	newGroup(p.cmd)
	// The pipe is closed when this process ends for any reason, and then the node ends, too.
	if _, err = p.cmd.StdinPipe(); err == nil {
		err = p.cmd.Start()
	}
	if err != nil {
		log.Close()
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	go func() { // ends with the process
		p.err = p.cmd.Wait()
		p.ended = time.Now()
		log.Close()
		close(p.done)
		l.mu.Lock()
		wanted := p.wanted
		l.mu.Unlock()
		if !wanted {
			select {
			case l.ended <- Ended{Name: name, Err: p.err, Log: l.LogFile(name)}:
			default: // nobody is listening
			}
		}
	}()
	return p, nil
}

func (p *process) isDone() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// running returns the process of a running node. wanted marks it as about to be stopped.
func (l *Lab) running(name string, wanted bool) (*process, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.procs[name]
	if p == nil || p.isDone() {
		return nil, fmt.Errorf("%s is not running", name)
	}
	p.wanted = p.wanted || wanted
	return p, nil
}

// Kill kills a node's process (SIGKILL) and waits until it has ended.
func (l *Lab) Kill(name string) error {
	p, err := l.running(name, true)
	if err != nil {
		return err
	}
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("kill %s: %w", name, err)
	}
	<-p.done
	return nil
}

// LoseDisk kills a node, removes its data directory, and immediately starts it again with the same
// name and addresses, as a supervisor does with a new volume.
func (l *Lab) LoseDisk(name string) error {
	if err := l.Kill(name); err != nil {
		return err
	}
	if err := os.RemoveAll(l.DataDir(name)); err != nil {
		return fmt.Errorf("remove the data of %s: %w", name, err)
	}
	return l.Start(name)
}

// Stop asks a node to stop, and waits. If ctx ends first, it kills the node.
func (l *Lab) Stop(ctx context.Context, name string) error {
	p, err := l.running(name, true)
	if err != nil {
		return err
	}
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("stop %s: %w", name, err)
	}
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return errors.Join(fmt.Errorf("%s did not stop: %w", name, ctx.Err()), l.Kill(name))
	}
}

// PID returns the process id of a running node.
func (l *Lab) PID(name string) (int, error) {
	p, err := l.running(name, false)
	if err != nil {
		return 0, err
	}
	return p.cmd.Process.Pid, nil
}

// Running reports whether a node's process is running.
func (l *Lab) Running(name string) bool {
	_, err := l.running(name, false)
	return err == nil
}

// Crashed returns when a node's last process ended by a SIGKILL that this process didn't send, such
// as a crash at a point. Otherwise it returns the zero time.
func (l *Lab) Crashed(name string) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if p := l.procs[name]; p != nil && p.isDone() && !p.wanted && killed(p.err) {
		return p.ended
	}
	return time.Time{}
}

// killed reports whether an error from Wait means that SIGKILL ended the process.
func killed(err error) bool {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return false
	}
	status, ok := exit.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && status.Signal() == syscall.SIGKILL
}

// panicLine matches the first line that Go's runtime prints when a program crashes.
var panicLine = regexp.MustCompile(`(?m)^(panic|fatal error): .*`)

// Panic returns the first line of the first panic in a node's log, or "" if there is none.
func (l *Lab) Panic(name string) string {
	log, _ := os.ReadFile(l.LogFile(name)) // a node that never started has no log
	return string(panicLine.Find(log))
}
