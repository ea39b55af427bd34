package extracts

import (
	"bufio"
	"cmp"
	"net/http"
	"sync"
	"time"
)

// extractBody is the body of an extract's response. It is safe for concurrent use. After a failed write, send fails.
type extractBody struct {
	// turn is full while a goroutine uses the fields below. That may include a wait for the client.
	turn     chan struct{}
	buffer   *bufio.Writer
	response *http.ResponseController
}

func newExtractBody(w http.ResponseWriter) *extractBody {
	return &extractBody{turn: make(chan struct{}, 1), buffer: bufio.NewWriterSize(w, 64<<10), response: http.NewResponseController(w)}
}

func (b *extractBody) lock()   { b.turn <- struct{}{} }
func (b *extractBody) unlock() { <-b.turn }

// Write implements io.Writer. It must get whole lines.
func (b *extractBody) Write(lines []byte) (int, error) {
	b.lock()
	defer b.unlock()
	return b.buffer.Write(lines)
}

// send sends the lines that are buffered.
func (b *extractBody) send() error {
	b.lock()
	defer b.unlock()
	bufferErr := b.buffer.Flush()
	responseErr := b.response.Flush()
	return cmp.Or(bufferErr, responseErr)
}

// keepAlive sends something every extractTick, so that proxies keep waiting while the extract searches, or waits for the
// archive. It has ended when stop returns.
func (b *extractBody) keepAlive() (stop func()) {
	stopped := make(chan struct{})
	var sender sync.WaitGroup
	sender.Go(func() {
		ticker := time.NewTicker(extractTick)
		defer ticker.Stop()
		for {
			select {
			case <-stopped:
				return
			case <-ticker.C:
				b.padIfEmpty()
				_ = b.send() // the next write fails too
			}
		}
	})
	return func() {
		close(stopped)
		sender.Wait()
	}
}

// padIfEmpty adds an empty line unless there is something else to send.
func (b *extractBody) padIfEmpty() {
	b.lock()
	defer b.unlock()
	if b.buffer.Buffered() == 0 {
		_ = b.buffer.WriteByte('\n') // send reports a failed write
	}
}
