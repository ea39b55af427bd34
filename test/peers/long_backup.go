package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/exonode/exonode/client"
)

const (
	// backupDir has the following backup. It can't be restored; see discardParts.
	backupDir = "discarded-backup"
	// smallPart is the number of events in a minute of the sizing guide's example.
	smallPart = 600
	// punchHole is FALLOC_FL_PUNCH_HOLE with FALLOC_FL_KEEP_SIZE; see fallocate(2).
	punchHole = 0x02 | 0x01
)

// partCost describes one run of a following backup.
type partCost struct {
	entries, bytes  int
	seconds, peakMB float64
}

// measureLargePart lets the following backup catch up with the newest tenth of the events.
func (l *longRun) measureLargePart(ctx context.Context) ([]figure, error) {
	p, err := l.addPart(ctx)
	if err != nil {
		return nil, err
	}
	if p.entries < l.year.tenth() { // an earlier run wrote the part, and was killed before it saved the figures
		return nil, nil
	}
	return []figure{
		{"following backup, catch-up, entries/s", float64(p.entries) / p.seconds},
		{"following backup, bytes per entry", float64(p.bytes) / float64(p.entries)},
		{"following backup, its peak MB", p.peakMB},
	}, nil
}

// measureSmallPart times the usual work of a following backup.
func (l *longRun) measureSmallPart(ctx context.Context) (figures []figure, _ error) {
	for range l.rounds {
		if _, err := l.node.client.Pump(ctx, l.extraEvents(), client.PumpOptions{}); err != nil {
			return nil, err
		}
		p, err := l.addPart(ctx)
		if err != nil {
			return nil, err
		}
		figures = append(figures, figure{fmt.Sprintf("following backup, start and a part of %d events, s", smallPart), p.seconds})
	}
	return figures, nil
}

// addPart brings the following backup up to date, and checks that it has the whole chain.
func (l *longRun) addPart(ctx context.Context) (p partCost, _ error) {
	if err := l.discardParts(); err != nil {
		return p, err
	}
	status, err := l.node.client.Status(ctx)
	if err != nil {
		return p, err
	}
	before, err := l.newestPart()
	if err != nil {
		return p, err
	}
	if p, err = l.follow(ctx); err != nil {
		return p, err
	}
	after, err := l.newestPart()
	if err != nil {
		return p, err
	}
	if after.End.Size < status.Head.Size {
		return p, fmt.Errorf("the backup has %d entries, want %d", after.End.Size, status.Head.Size)
	}
	p.entries = int(after.End.Size - before.End.Size)
	p.bytes = after.Bytes
	return p, nil
}

// follow runs a following backup until it is up to date, and returns its time and memory.
func (l *longRun) follow(ctx context.Context) (partCost, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := l.command(ctx, "backup", "follow", l.path(backupDir), "--every", "24h")
	stderr, err := cmd.StderrPipe()
	if err != nil {
		return partCost{}, err
	}
	started := time.Now()
	if err := cmd.Start(); err != nil {
		return partCost{}, err
	}
	defer func() {
		cancel()
		_ = cmd.Wait() // it reports the kill
	}()
	var said []string
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		line := lines.Text()
		if strings.Contains(line, "is up to date") {
			return partCost{seconds: time.Since(started).Seconds(), peakMB: float64(peakMemory(cmd.Process.Pid)) / 1e6}, nil
		}
		said = append(said, line)
		if strings.Contains(line, "will try again") {
			break
		}
	}
	return partCost{}, errors.Join(ctx.Err(), fmt.Errorf("exonode backup follow has failed: %s", strings.Join(said, "\n")))
}

// partIndex has some fields of a part's index; see "Following backups" in docs/FORMAT.md.
type partIndex struct {
	End   struct{ Size uint64 }
	Bytes int
}

// newestPart returns zero if the backup has no part.
func (l *longRun) newestPart() (index partIndex, _ error) {
	if n := len(l.backupFiles("*/index")); n > 1 {
		return index, fmt.Errorf("the backup has %d series, want 1", n)
	}
	files := l.backupFiles("*/index/*/[0-9]*.json")
	if len(files) == 0 {
		return index, nil
	}
	text, err := os.ReadFile(files[len(files)-1])
	if err != nil {
		return index, err
	}
	_, object, _ := bytes.Cut(text, []byte("\n"))
	err = json.NewDecoder(bytes.NewReader(object)).Decode(&index)
	return index, err
}

// discardParts frees the space of all parts, which would be larger than the archive. They keep their names and sizes.
// The writer has already read them back, and needs only their indexes to continue.
func (l *longRun) discardParts() error {
	for _, path := range l.backupFiles("*/data/*/*") {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		err = syscall.Fallocate(int(f.Fd()), punchHole, 0, 1<<40)
		if err := errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("discard %s: %w", path, err)
		}
	}
	return nil
}

// backupFiles returns the paths in the backup that match a pattern, in order.
func (l *longRun) backupFiles(pattern string) (paths []string) {
	names, _ := fs.Glob(os.DirFS(l.path(backupDir)), pattern) // the patterns are valid
	for _, name := range names {
		paths = append(paths, filepath.Join(l.path(backupDir), name))
	}
	return paths
}

// measureFullBackup reads and verifies the whole chain, as the start of a new series does. It discards the output.
func (l *longRun) measureFullBackup(ctx context.Context) ([]figure, error) {
	if err := l.restartIdle(ctx); err != nil {
		return nil, err
	}
	cmd := l.command(ctx, "backup", "--out", "-")
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	started := time.Now()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	peak := 0
	for err == nil {
		_, err = io.CopyN(io.Discard, out, 4<<20)
		peak = max(peak, peakMemory(cmd.Process.Pid))
	}
	if err := cmd.Wait(); err != nil {
		return nil, fmt.Errorf("exonode backup: %w", err)
	}
	return []figure{
		{"full backup, events/s", float64(l.journal.Events) / time.Since(started).Seconds()},
		{"full backup, its peak MB", float64(peak) / 1e6},
		{"full backup, node's peak MB", l.peakMB()},
	}, nil
}
