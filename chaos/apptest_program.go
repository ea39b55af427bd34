package chaos

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"time"

	"github.com/exonode/exonode/chaos/history"
	"github.com/exonode/exonode/chaos/lab"
)

// This file runs the user's program in an AppTest, and kills and restarts it for the step `kill app`.

// supervisor owns the program's process. Other goroutines may only call requestKill.
type supervisor struct {
	run   *run
	kills chan killRequest
	// cmd and process belong to the program's latest run.
	cmd      *exec.Cmd
	process  *lab.Program
	restarts int
	// input is the program's standard input, if that can be rewound to inputStart.
	input      io.Seeker
	inputStart int64
}

// killRequest asks for the program to be down for a time, or until over is closed.
type killRequest struct {
	down time.Duration
	over <-chan struct{}
}

// startSupervisor starts the program. The caller must stop the supervisor's process after supervise has returned.
func startSupervisor(r *run, cmd *exec.Cmd) (_ *supervisor, err error) {
	s := &supervisor{run: r, kills: make(chan killRequest), cmd: cmd}
	if file, ok := cmd.Stdin.(io.Seeker); ok {
		if start, err := file.Seek(0, io.SeekCurrent); err == nil { // a pipe has no position
			s.input = file
			s.inputStart = start
		}
	}
	s.process, err = lab.StartProgram(cmd)
	return s, err
}

// requestKill implements run.killApp.
func (s *supervisor) requestKill(ctx context.Context, p Planned) {
	select {
	case s.kills <- killRequest{down: p.For, over: ctx.Done()}:
	case <-ctx.Done():
	}
}

// supervise returns when the program has ended by itself, or has to be stopped. Until then, it serves requestKill.
func (s *supervisor) supervise(ctx context.Context, ending <-chan Ending, enough <-chan struct{}) (Ending, error) {
	for {
		var request killRequest
		select {
		case request = <-s.kills:
		case <-s.process.Done():
			return Exited, nil
		case e := <-ending:
			return e, nil
		case <-enough:
			return Interrupted, nil
		case <-ctx.Done():
			return Interrupted, nil
		}
		if !s.process.Kill() {
			return Exited, nil
		}
		s.run.fault(history.Fault{Kind: "kill", Text: "killed the program", Moment: true})
		select {
		case <-time.After(request.down):
		case <-request.over:
		case <-enough:
			return Interrupted, nil
		}
		if ctx.Err() != nil {
			return Interrupted, nil
		}
		if err := s.restart(); err != nil {
			return Interrupted, fmt.Errorf("start the program again: %w", err)
		}
	}
}

// restart starts the same command again. If its input is a file, the program reads that from the start.
func (s *supervisor) restart() error {
	if s.input != nil {
		if _, err := s.input.Seek(s.inputStart, io.SeekStart); err != nil {
			return fmt.Errorf("rewind its input: %w", err)
		}
	}
	old := s.cmd
	cmd := &exec.Cmd{
		Path: old.Path, Args: old.Args, Env: old.Env, Dir: old.Dir,
		Stdin: old.Stdin, Stdout: old.Stdout, Stderr: old.Stderr, ExtraFiles: old.ExtraFiles,
	}
	process, err := lab.StartProgram(cmd)
	if err != nil {
		return err
	}
	s.cmd = cmd
	s.process = process
	s.restarts++
	s.run.say("started the program again")
	if cmd.Stdin != nil && s.input == nil {
		s.run.say("its standard input is a pipe, so it can't read again what the killed process has read")
	}
	return nil
}
