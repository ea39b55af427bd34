package server_test

import (
	"net/http"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server"
)

func TestLivezSaysIfThereIsALeader(t *testing.T) {
	forked := make(chan struct{})
	close(forked)
	has := func() bool { return true }
	for name, test := range map[string]struct {
		cfg  server.Config
		want string
	}{
		"with a leader": {server.Config{HasLeader: has}, "true"},
		"without one":   {server.Config{HasLeader: func() bool { return false }}, "false"},
		"a relay":       {server.Config{}, ""},
		"a rehearsal":   {server.Config{HasLeader: has, Rehearsal: true}, ""},
		"after a fork":  {server.Config{HasLeader: has, Forked: forked}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t, func(c *server.Config) {
				c.HasLeader = test.cfg.HasLeader
				c.Rehearsal = test.cfg.Rehearsal
				c.Forked = test.cfg.Forked
			})
			res, _ := r.do(t, "GET", "/livez", nil, nil)
			if got := res.Header.Get(api.LeaderHeader); res.StatusCode != http.StatusOK || got != test.want {
				t.Errorf("%s with the header %q, want %q", res.Status, got, test.want)
			}
		})
	}
}
