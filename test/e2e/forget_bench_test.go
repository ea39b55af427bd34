package e2e

import (
	"fmt"
	"net/url"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

// benched is a cluster under a benchmark.
type benched struct {
	*client.Client
	addr string
}

func startBenched(b *testing.B, erasableNames bool) benched {
	policy := fmt.Appendf(nil, "environment: development\nerasable_names: %t\n", erasableNames)
	return benchedLeader(b, processes.Start(b, lab.Config{Policy: policy}).Addrs())
}

func benchedLeader(b *testing.B, addrs []string) benched {
	c := processes.Client(b, client.Config{Addresses: addrs})
	for _, addr := range addrs {
		node, err := c.On(addr)
		if err != nil {
			b.Fatal(err)
		}
		if status, err := node.Status(b.Context()); err == nil && status.State == "Leader" {
			return benchedAt(b, addr)
		}
	}
	b.Fatal("no node leads")
	return benched{}
}

// benchedAt uses one node only. A cluster that is asked through a follower would look slower than the other.
func benchedAt(b *testing.B, addr string) benched {
	c, err := client.New(client.Config{Addresses: []string{addr}})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close() })
	return benched{c, addr}
}

// BenchmarkErasableNames compares two clusters of three nodes, without and with erasable names. They take turns, and it
// reports the medians. With EXONODE_LONG=1, each gets a million events. Package ledger has the rest of this benchmark.
// Run both with -benchtime 1x.
func BenchmarkErasableNames(b *testing.B) {
	const writes = 20
	size := few
	if os.Getenv("EXONODE_LONG") == "1" {
		size = many
	}
	clusters := [...]benched{startBenched(b, false), startBenched(b, true)}
	medians := func(turns int, work func(c benched, turn int) error) (off, on float64) {
		var took [2][]float64
		for n := range 2 * turns {
			i := (n + n/2) % 2 // each goes first in every other turn
			began := time.Now()
			if err := work(clusters[i], n/2); err != nil {
				b.Fatal(err)
			}
			took[i] = append(took[i], time.Since(began).Seconds())
		}
		slices.Sort(took[0])
		slices.Sort(took[1])
		return took[0][turns/2], took[1][turns/2]
	}
	report := func(what string, off, on float64) {
		b.Logf("%-24s off %9.0f   on %9.0f   on/off %.2f", what, off, on, on/off)
	}
	batch := size / writes
	off, on := medians(writes, func(c benched, turn int) error { return pumpVisits(b.Context(), c.Client, turn*batch, (turn+1)*batch) })
	report("events per second", float64(batch)/off, float64(batch)/on)

	search := func(what string, find func(c benched, subject, actor string) (int, error)) {
		off, on := medians(100, func(c benched, turn int) error {
			e := visit(turn*100 + 3)
			found, err := find(c, e.Subject, fmt.Sprint(e.Extensions[0].Value))
			if err == nil && found == 0 {
				return fmt.Errorf("%s finds nothing", what)
			}
			return err
		})
		report(what+", µs", off*1e6, on*1e6)
	}
	list := func(c benched, f chain.Filter) (found int, _ error) {
		for _, err := range c.List(b.Context(), client.ListQuery{Filter: f, PageSize: 1000}) {
			if err != nil {
				return 0, err
			}
			found++
		}
		return found, nil
	}
	search("list by actor", func(c benched, _, actor string) (int, error) { return list(c, chain.Filter{Actor: actor}) })
	search("list by subject", func(c benched, subject, _ string) (int, error) { return list(c, chain.Filter{Subject: subject}) })
	search("histogram by actor", func(c benched, _, actor string) (int, error) {
		return histogramSum(b.Context(), c.addr, url.Values{"actor": {actor}})
	})
}
