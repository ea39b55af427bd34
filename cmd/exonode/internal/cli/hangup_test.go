package cli

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestHangupAndTerminal(t *testing.T) {
	const signalAt = time.Hour
	for name, c := range map[string]struct {
		closesAt time.Duration
		ends     bool
	}{
		"stays open":                 {24 * time.Hour, false},
		"closes with the signal":     {signalAt, true},
		"closes just after":          {signalAt + time.Second/2, true},
		"closed just before":         {signalAt - 3*time.Second, true},
		"closed long before":         {signalAt - time.Minute, false},
		"closes later, by an `exit`": {signalAt + time.Minute, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, hangups := time.Now(), make(chan os.Signal)
			outcomes := make(chan bool, 16)
			go answerHangups(t.Context(), hangups, true, func() bool { return time.Since(began) < c.closesAt },
				func() { outcomes <- true }, func() { outcomes <- false })
			time.Sleep(signalAt)
			hangups <- syscall.SIGHUP
			time.Sleep(time.Hour)
			ended := <-outcomes
			for len(outcomes) > 0 {
				ended = <-outcomes || ended
			}
			if ended != c.ends {
				t.Errorf("the terminal %s: ended is %v, want %v", name, ended, c.ends)
			}
		})
	}
}
