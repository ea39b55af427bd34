package lab

import (
	"os/exec"
	"syscall"
	"time"
)

// Program is a user's program that runs against the lab, with the processes that it starts.
type Program struct {
	cmd  *exec.Cmd
	done chan struct{}
}

// StartProgram starts a command in a process group of its own. Its input and output must be files or nil,
// or else its children could delay the news of its end. The caller must call Stop.
func StartProgram(cmd *exec.Cmd) (*Program, error) {
	newGroup(cmd)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Program{cmd, make(chan struct{})}
	go func() { // ends with the process
		_ = cmd.Wait() // cmd.ProcessState has the result
		close(p.done)
	}()
	return p, nil
}

// Done is closed once the program has ended. Its children may still run.
func (p *Program) Done() <-chan struct{} { return p.done }

// killTime limits the wait for killed processes. An orphan stays in its group until init collects it, which the init
// of a container may never do.
const killTime = time.Second

// Kill sends SIGKILL to the process group, and waits until its processes have released their files and ports.
// It reports false if the program ended by itself first. A process that has left the group keeps running.
func (p *Program) Kill() (killed bool) {
	select {
	case <-p.done:
		return false
	default:
	}
	pid := p.cmd.Process.Pid
	signalGroup(pid, syscall.SIGKILL)
	_ = p.cmd.Process.Kill() // it may have left its group
	<-p.done
	for limit := time.Now().Add(killTime); signalGroup(pid, 0) && time.Now().Before(limit); {
		time.Sleep(10 * time.Millisecond)
	}
	return !p.cmd.ProcessState.Exited()
}

// Stop sends SIGTERM to the process group, and SIGKILL to what is left of it after grace, or once hurry is
// closed. It reports whether any process was running. A process that has left the group keeps running.
func (p *Program) Stop(grace time.Duration, hurry <-chan struct{}) (ran bool) {
	defer func() { <-p.done }()
	pid := p.cmd.Process.Pid
	if !signalGroup(pid, syscall.SIGTERM) {
		return false
	}
	defer func() { _ = p.cmd.Process.Kill() }() // it may have left its group
	for over := time.After(grace); signalGroup(pid, 0); {
		select {
		case <-time.After(20 * time.Millisecond):
			continue
		case <-over:
		case <-hurry:
		}
		signalGroup(pid, syscall.SIGKILL)
		break
	}
	return true
}
