package nodes

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// hangups calls reload for each SIGHUP until ctx ends. The context that it returns also ends when the
// terminal that the process was started from is closed.
func hangups(ctx context.Context, reload func()) context.Context {
	outlives := signal.Ignored(syscall.SIGHUP) || !hasTerminal()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		defer signal.Stop(signals)
		for {
			select {
			case <-signals:
				if !outlives && !hasTerminal() {
					return
				}
				reload()
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx
}

// hasTerminal reports whether the process has a controlling terminal. When a terminal is closed,
// the kernel removes it before it sends the signal.
func hasTerminal() bool {
	f, err := os.OpenFile("/dev/tty", os.O_RDWR, 0)
	if err != nil {
		return false
	}
	_ = f.Close()
	return true
}
