package limits

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"
)

// Loopback returns the bytes per second that one TCP connection carries within this process.
func Loopback(ctx context.Context, d time.Duration) (perSecond float64, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("measure loopback: %w", err)
		}
	}()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer l.Close()
	out, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return 0, err
	}
	defer out.Close()
	in, err := l.Accept()
	if err != nil {
		return 0, err
	}
	const block = 256 << 10
	sent := make(chan struct{})
	go func() { // ends when the connection is closed
		defer close(sent)
		for b := make([]byte, block); ; {
			if _, err := out.Write(b); err != nil {
				return
			}
		}
	}()
	b := make([]byte, block)
	total := 0
	started := time.Now()
	for err == nil && (total == 0 || time.Since(started) < d) {
		var n int
		n, err = in.Read(b)
		total += n
		err = errors.Join(err, ctx.Err())
	}
	perSecond = float64(total) / time.Since(started).Seconds()
	err = errors.Join(err, out.Close(), in.Close())
	<-sent
	return perSecond, err
}
