package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/lab"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/test/kit/processes"
)

const rowPayload = `{"row":1,"text":"an imported record of an ordinary length, with a few words in it"}`

func importedRow(workspace string) chain.Event {
	return chain.Event{Workspace: workspace, Source: "bench", ID: rand.Text(), Kind: "app.row", Payload: []byte(rowPayload)}
}

// pumpRows streams count events. workspace names that of each.
func pumpRows(ctx context.Context, c benched, count int, workspace func() string) error {
	_, err := c.Pump(ctx, func(yield func(chain.Event, error) bool) {
		for range count {
			if !yield(importedRow(workspace()), nil) {
				return
			}
		}
	}, client.PumpOptions{})
	return err
}

// postRow sends one event over HTTP, without a retry.
func postRow(c *http.Client, addr, workspace string) error {
	body := fmt.Sprintf(`{"specversion":"1.0","type":"app.row","source":"bench","id":%q,"workspace":%q,"data":%s}`, rand.Text(), workspace, rowPayload)
	res, err := c.Post("http://"+addr+"/v1/events", "application/cloudevents+json", strings.NewReader(body))
	if err != nil {
		return err
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusCreated {
		return fmt.Errorf("status %d: %s", res.StatusCode, answer)
	}
	return err
}

// leaderFirst starts three nodes, and returns a client of each.
func leaderFirst(b *testing.B, binary string) []benched {
	addrs := processes.Start(b, lab.Config{Binary: binary}).Addrs()
	nodes := []benched{benchedLeader(b, addrs)}
	for _, addr := range addrs {
		if addr != nodes[0].addr {
			nodes = append(nodes, benchedAt(b, addr))
		}
	}
	return nodes
}

func middle(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// BenchmarkQuietWriter measures a writer of one event per 30 ms beside three importers, which load its own cluster or
// another one. Run it with -benchtime 1x.
func BenchmarkQuietWriter(b *testing.B) {
	own := leaderFirst(b, "")
	other := leaderFirst(b, "")
	web := &http.Client{Transport: new(http.Transport)}
	defer web.CloseIdleConnections()
	for _, way := range []struct {
		name      string
		importers []int // the index of each one's client
		write     func() error
	}{
		{"leader", []int{0, 1, 2}, func() error { return postRow(web, own[0].addr, "quiet") }},
		{"follower", []int{0, 1, 2}, func() error { return postRow(web, own[1].addr, "quiet") }},
		{"shared-client", []int{1, 1, 1}, func() error {
			_, err := own[1].Append(b.Context(), importedRow("quiet"))
			return err
		}},
	} {
		b.Run(way.name, func(b *testing.B) {
			var millis, rates [2][]float64
			for turn := range 6 {
				i := (turn + turn/2) % 2 // each goes first in every other round
				took, rate := besideImporters(b, [][]benched{own, other}[i], way.importers, way.write)
				millis[i] = append(millis[i], took...)
				rates[i] = append(rates[i], rate)
			}
			for i, name := range []string{"own", "other"} {
				b.ReportMetric(middle(millis[i]), name+"-ms")
				b.ReportMetric(middle(rates[i]), name+"-events/s")
			}
		})
	}
}

// besideImporters returns the milliseconds of each quiet write until the first importer has finished, and their total rate.
func besideImporters(b *testing.B, nodes []benched, importers []int, write func() error) (millis []float64, rate float64) {
	const each = 25_000
	var group errgroup.Group
	var finished atomic.Bool
	began := time.Now()
	for i, at := range importers {
		group.Go(func() error {
			defer finished.Store(true)
			workspace := fmt.Sprint("busy", i)
			return pumpRows(b.Context(), nodes[at], each, func() string { return workspace })
		})
	}
	for range time.Tick(30 * time.Millisecond) {
		if finished.Load() {
			break
		}
		asked := time.Now()
		if err := write(); err != nil {
			b.Fatal(err)
		}
		millis = append(millis, time.Since(asked).Seconds()*1000)
	}
	if err := group.Wait(); err != nil {
		b.Fatal(err)
	}
	return millis, float64(each*len(importers)) / time.Since(began).Seconds()
}

// BenchmarkCostOfTurns compares the total rate of writes with that of the program in EXONODE_AGAINST, over twelve alternating
// rounds. Run it with -benchtime 1x.
func BenchmarkCostOfTurns(b *testing.B) {
	against := os.Getenv("EXONODE_AGAINST")
	if against == "" {
		b.Skip("set EXONODE_AGAINST to an earlier build")
	}
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}
	defer web.CloseIdleConnections()
	loads := []struct {
		name          string
		writers, each int
		write         func(c benched, workspace func() string) error
	}{
		{"streams", 3, 1, func(c benched, workspace func() string) error { return pumpRows(b.Context(), c, 8000, workspace) }},
		{"calls", 1024, 15, func(c benched, workspace func() string) error {
			_, err := c.Append(b.Context(), importedRow(workspace()))
			return err
		}},
		{"requests", 64, 50, func(c benched, workspace func() string) error { return postRow(web, c.addr, workspace()) }},
	}
	clusters := [][]benched{leaderFirst(b, ""), leaderFirst(b, against)}
	for _, workspaces := range []int64{1, 10_000} {
		var next atomic.Int64
		workspace := func() string { return fmt.Sprint("w", next.Add(1)%workspaces) }
		for _, load := range loads {
			b.Run(fmt.Sprint(load.name, "/workspaces=", workspaces), func(b *testing.B) {
				var took [2]time.Duration
				for turn := range 24 {
					i := (turn + turn/2) % 2
					began := time.Now()
					var group errgroup.Group
					for writer := range load.writers {
						group.Go(func() (err error) {
							for n := 0; n < load.each && err == nil; n++ {
								err = load.write(clusters[i][writer%3], workspace)
							}
							return err
						})
					}
					if err := group.Wait(); err != nil {
						b.Fatal(err)
					}
					took[i] += time.Since(began)
				}
				b.ReportMetric(100*took[1].Seconds()/took[0].Seconds(), "%-of-rate")
			})
		}
	}
}
