package membership

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestGossipLogCollapsesRepeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := &gossipLog{log: slog.New(slog.NewTextHandler(&out, nil))}
		fail := func(host, port int) {
			fmt.Fprintf(l, "[ERR] memberlist: Failed fallback TCP ping: timeout %ds: read tcp 10.0.0.9:%d->10.0.0.%d:7481: i/o timeout\n", port%3+1, port, host)
		}
		for port := range 50 {
			fail(1, 40000+port)
			fail(2, 40000+port)
		}
		if n := strings.Count(out.String(), "\n"); n != 2 {
			t.Errorf("%d lines, want one per host:\n%s", n, &out)
		}
		<-time.After(time.Minute)
		fail(1, 50000)
		if !strings.HasSuffix(out.String(), "repeats=49\n") {
			t.Errorf("the last line doesn't count the repeats:\n%s", &out)
		}
	})
}
