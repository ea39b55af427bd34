package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/internal/timing/wait"
)

// slowRounds limits the rounds of restarts and erasures.
const slowRounds = 3

// measureDisk first checks the number of events in the chain.
func (l *longRun) measureDisk(ctx context.Context) ([]figure, error) {
	wholeYear := chain.Filter{EventTimeFrom: newYear.UnixNano(), EventTimeTo: newYear.Add(366 * day).UnixNano()}
	all, err := l.node.countPerDay(ctx, question{Filter: wholeYear})
	if err != nil {
		return nil, err
	}
	if err := sameCount(uint64(all.size()), uint64(l.journal.Events)); err != nil {
		return nil, err
	}
	u, err := l.settle(ctx)
	if err != nil {
		return nil, err
	}
	return []figure{
		{"node's ledger, MB", float64(u.Plain.Bytes+u.Compressed.Bytes+u.Archived.Bytes+u.IndexBytes) / 1e6},
		{"archive, MB", float64(u.Archive.Bytes) / 1e6},
	}, nil
}

func (l *longRun) measureRestart(ctx context.Context) (figures []figure, _ error) {
	ends := []struct {
		name   string
		signal os.Signal
	}{{"kill", os.Kill}, {"stop", syscall.SIGTERM}}
	for range min(l.rounds, slowRounds) {
		for _, end := range ends {
			l.node.stop = end.signal
			if err := l.node.Close(); err != nil {
				return nil, err
			}
			started := time.Now()
			if err := l.restart(ctx); err != nil {
				return nil, err
			}
			ready := time.Since(started)
			if _, err := l.node.client.Pump(ctx, l.extraEvents(), client.PumpOptions{}); err != nil {
				return nil, err
			}
			written := time.Since(started) - ready
			if _, err := l.settle(ctx); err != nil {
				return nil, err
			}
			figures = append(figures,
				figure{fmt.Sprintf("the first %d writes after a start, ms", smallPart), written.Seconds() * 1000},
				figure{"restart, node's peak MB", l.peakMB()},
				figure{"restart after a " + end.name + ", s", ready.Seconds()})
		}
	}
	return figures, nil
}

// measureScrub counts the processor time from a start until the node has checked its files.
func (l *longRun) measureScrub(ctx context.Context) ([]figure, error) {
	if err := l.restartIdle(ctx); err != nil {
		return nil, err
	}
	for wait.For(ctx, time.Second) {
		status, err := l.node.client.Status(ctx)
		if err != nil {
			return nil, err
		}
		if status.Storage != nil && !status.Storage.ScrubEnded.IsZero() {
			return []figure{{"a start and its scrub, node's CPU s", float64(l.node.ticks()) / 100}}, nil
		}
	}
	return nil, ctx.Err()
}

func (l *longRun) measureQuestions(ctx context.Context) ([]figure, error) {
	var questions []question
	for round := range l.rounds {
		questions = append(questions, l.year.questions(round, true)...)
	}
	expected := l.year.expect(questions, l.journal.Events)
	if err := l.restartIdle(ctx); err != nil {
		return nil, err
	}
	// The first pass fills the page cache. Otherwise, only the shorter chain would have its answers there.
	if _, err := l.askAll(ctx, questions, expected); err != nil {
		return nil, err
	}
	if err := l.restartIdle(ctx); err != nil {
		return nil, err
	}
	return l.askAll(ctx, questions, expected)
}

func (l *longRun) askAll(ctx context.Context, questions []question, expected []answer) (figures []figure, _ error) {
	for i, q := range questions {
		started := time.Now()
		a, err := l.node.ask(ctx, q)
		took := time.Since(started)
		if err == nil {
			err = a.differs(expected[i])
		}
		if err != nil {
			return nil, fmt.Errorf("ask for %s (%+v): %w", q.name, q.Filter, err)
		}
		figures = append(figures, figure{q.name + ", entries", float64(a.size())}, figure{q.name + ", ms", took.Seconds() * 1000})
	}
	return append(figures, figure{"questions, node's peak MB", l.peakMB()}), nil
}

// measureTally times two complete extracts of a small workspace. Each needs a new tally.
func (l *longRun) measureTally(ctx context.Context) (figures []figure, _ error) {
	if err := l.restartIdle(ctx); err != nil {
		return nil, err
	}
	for _, name := range []string{"first tally after a start, s", "next tally, s"} {
		previous, err := l.newestTally(ctx)
		if err != nil {
			return nil, err
		}
		if !wait.For(ctx, time.Until(previous.Add(time.Minute))) { // an extract would reuse a younger tally
			return nil, ctx.Err()
		}
		var extract struct{ Entries int }
		took, err := l.timeCommand(ctx, &extract, "export", "--workspace", smallWorkspace, "--complete", "--out", l.path("tmp/extract.jsonl"))
		if err != nil {
			return nil, err
		}
		if extract.Entries != perPerson {
			return nil, fmt.Errorf("the extract has %d entries, want %d", extract.Entries, perPerson)
		}
		newest, err := l.newestTally(ctx)
		if err != nil {
			return nil, err
		}
		if !newest.After(previous) {
			return nil, errors.New("the extract has caused no tally")
		}
		figures = append(figures, figure{name, took.Seconds()})
	}
	return figures, nil
}

// newestTally returns the time of the newest tally, or zero if there is none.
func (l *longRun) newestTally(ctx context.Context) (time.Time, error) {
	for e, err := range l.node.client.List(ctx, client.ListQuery{Filter: chain.Filter{Kind: "chain.tally"}, Reverse: true, PageSize: 1}) {
		return time.Unix(0, e.Header.Time), err
	}
	return time.Time{}, nil
}

// measureErasure erases one person per round, until the archive has lost their payloads too.
func (l *longRun) measureErasure(ctx context.Context) (figures []figure, _ error) {
	if err := l.restartIdle(ctx); err != nil {
		return nil, err
	}
	for range min(l.rounds, slowRounds) {
		if l.journal.Erased == people {
			return nil, fmt.Errorf("earlier runs have erased all %d people", people)
		}
		subject := person(l.journal.Erased)
		l.journal.Erased++
		if err := l.journal.save(); err != nil { // first, so that no later run times the rest of this erasure
			return nil, err
		}
		var out struct{ Erasure api.Erasure }
		took, err := l.timeCommand(ctx, &out, "redact", "--subject", subject, "--reason", "benchmark", "--yes", "--wait", "1h")
		if err != nil { // also if the erasure is still pending
			return nil, err
		}
		if out.Erasure.Erased != perPerson {
			return nil, fmt.Errorf("%d entries of %s were erased, want %d", out.Erasure.Erased, subject, perPerson)
		}
		if err := l.checkErased(ctx, subject); err != nil {
			return nil, err
		}
		figures = append(figures, figure{fmt.Sprintf("erasure of %d scattered entries, s", perPerson), took.Seconds()})
	}
	return append(figures, figure{"erasure, node's peak MB", l.peakMB()}), nil
}

func (l *longRun) checkErased(ctx context.Context, subject string) error {
	for e, err := range l.node.client.List(ctx, client.ListQuery{Filter: chain.Filter{Subject: subject}}) {
		if err != nil {
			return err
		}
		if e.Envelope != nil {
			return fmt.Errorf("entry %d still has its payload", e.Sequence)
		}
	}
	return nil
}

// command prepares a command against the node. It ends with ctx, or with this process.
func (l *longRun) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, l.node.binary, append(args, "--addr", l.node.addr, "--timeout", "10m")...)
	cmd.Env = []string{"HOME=" + l.path("tmp"), "TMPDIR=" + l.path("tmp")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// timeCommand runs a command, and decodes its JSON into result.
func (l *longRun) timeCommand(ctx context.Context, result any, args ...string) (time.Duration, error) {
	var stderr bytes.Buffer
	cmd := l.command(ctx, append(args, "-o", "json")...)
	cmd.Stderr = &stderr
	started := time.Now()
	out, err := cmd.Output()
	took := time.Since(started)
	if err != nil {
		return 0, fmt.Errorf("exonode %s: %w\n%s%s", args[0], err, out, &stderr)
	}
	return took, json.Unmarshal(out, result)
}
