package years

import (
	"bytes"
	"context"
	"slices"
	"sync"
)

// backup keeps a following backup. Its writer runs once a week, until it has caught up.
type backup struct {
	idle
	*story
}

func (b *backup) week() {
	ctx, stop := context.WithTimeout(b.ctx, patience)
	defer stop()
	out := &watcher{text: "the backup is up to date", found: stop}
	args := slices.Concat([]string{"backup", "follow", b.in("backup"), "--every", "24h"}, b.flags(b.staff.observer, b.cluster.entrance))
	status := b.execute(ctx, args, out, out)
	if status != 0 || !out.seen {
		failf("the backup didn't catch up: exit status %d\n%s", status, &out.output)
	}
}

func (b *backup) end() {
	b.offline("backup", "verify", b.in("backup")).succeeded()
}

// watcher keeps a command's output, and calls found once that has a text.
type watcher struct {
	text  string
	found func()

	mu     sync.Mutex // guards the fields below while the command runs
	output bytes.Buffer
	seen   bool
}

func (w *watcher) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.output.Write(p)
	if bytes.Contains(w.output.Bytes(), []byte(w.text)) {
		w.seen = true
		w.found()
	}
	return len(p), nil
}
