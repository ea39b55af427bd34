package e2e

import (
	"crypto/rand"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// BenchmarkCutStandby compares the writes of three voters at full load: with a standby, with its link cut, and without
// one. The first shares its processors with the standby, so the last is the stricter measure. They take turns, and it
// reports the medians. Run it with -benchtime 1x.
func BenchmarkCutStandby(b *testing.B) {
	const rounds = 7
	plain := startControlled(b)
	site := startControlled(b)
	site.do("standby")
	standby := benchedAt(b, site.lab.Addrs()[3])
	catchUp := func() {
		_, err := standby.At(client.Linearizable).Head(b.Context())
		site.must(err)
	}
	rates := make(map[string][]float64)
	for range rounds {
		rates["none"] = append(rates["none"], plain.rate())
		rates["linked"] = append(rates["linked"], site.rate())
		catchUp()
		site.do("isolate n4")
		rates["cut"] = append(rates["cut"], site.rate())
		site.do("heal")
		catchUp()
	}
	for name, all := range rates {
		b.Logf("%s: %.0f", name, all)
		slices.Sort(all)
		b.ReportMetric(all[rounds/2], name+"-events/s")
	}
}

// controlled is a cluster into which a benchmark injects faults.
type controlled struct {
	b       *testing.B
	lab     *lab.Lab
	control *chaos.Controller
}

func startControlled(b *testing.B) controlled {
	c := controlled{b: b, lab: processes.Start(b, lab.Config{Chaos: true})}
	var err error
	c.control, err = chaos.NewController(c.lab, 1)
	c.must(err)
	b.Cleanup(func() { c.must(c.control.Close()) })
	return c
}

func (c controlled) must(err error) {
	c.b.Helper()
	if err != nil {
		c.b.Fatal(err)
	}
}

func (c controlled) do(text string) {
	action, err := chaos.ParseAction(text)
	c.must(err)
	_, _, err = c.control.Do(c.b.Context(), action)
	c.must(err)
}

// rate returns how many events per second the leader takes from 64 writers.
func (c controlled) rate() float64 {
	const writers, each = 64, 400
	leader := benchedLeader(c.b, c.lab.Addrs())
	began := time.Now()
	var group errgroup.Group
	for range writers {
		group.Go(func() error {
			for range each {
				event := chain.Event{Source: "bench", ID: rand.Text(), Kind: "app.step", ContentType: "application/json", Payload: []byte(`{"n":1}`)}
				if _, err := leader.Append(c.b.Context(), event); err != nil {
					return err
				}
			}
			return nil
		})
	}
	c.must(group.Wait())
	return writers * each / time.Since(began).Seconds()
}
