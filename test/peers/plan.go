package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/exonode/exonode/chaos/bench"
)

const (
	usualSystems = "postgres-audit,nats-id,postgres,nats,etcd,nats-default"
	otherSystems = "postgres-chain,raft,boltdb"
	allRows      = "1,64,256,1024,mixed-256,stream,batch,far-1,far-64"
	// farRoundTrip is the round trip between two nodes in the rows far-N.
	farRoundTrip = 20 * time.Millisecond
)

// plan is what the flags ask for.
type plan struct {
	cfg                           bench.Config
	rounds                        int
	against, etcd, nats, postgres string
	systems, rows                 string
	batch, inFlight               int
}

// cells returns the cells of the rows, by the round trip between the nodes.
func (p *plan) cells() (map[time.Duration][]bench.Cell, error) {
	cells := make(map[time.Duration][]bench.Cell)
	for row := range strings.SplitSeq(p.rows, ",") {
		c := bench.Cell{Client: bench.GoClient, Target: bench.Leader, Gated: true}
		load, far := strings.CutPrefix(strings.TrimSpace(row), "far-")
		if far {
			c.RoundTrip = bench.Millis(farRoundTrip)
		}
		load, c.Mixed = strings.CutPrefix(load, "mixed-")
		switch load {
		case "stream":
			c.Client = bench.GoStream
			c.Writers = 1
		case "batch":
			c.Client = bench.HTTPBatch
			c.Writers = p.inFlight
			c.Batch = p.batch
		default:
			c.Writers, _ = strconv.Atoi(load)
			if c.Writers < 1 {
				return nil, fmt.Errorf("-rows: %q is not a row: the default is %s", row, allRows)
			}
		}
		cells[time.Duration(c.RoundTrip)] = append(cells[time.Duration(c.RoundTrip)], c)
	}
	return cells, nil
}

// entrants returns the systems, with a network between their nodes.
func (p *plan) entrants(net *network) ([]bench.System, error) {
	systems := []bench.System{{Name: "Exonode", Relay: net.relay}}
	for binary := range strings.FieldsFuncSeq(p.against, func(r rune) bool { return r == ',' }) {
		systems = append(systems, bench.System{Name: filepath.Base(binary), Binary: binary, Relay: net.relay})
	}
	postgres, missing := findPostgres(p.postgres)
	known := map[string]bench.System{
		"postgres-audit": {Name: "PostgreSQL, audit table", DurablePeer: true, RejectsDuplicates: true, Start: postgresSystem{postgres, auditTable, net}.start},
		"nats-id":        {Name: "NATS with IDs", DurablePeer: true, RejectsDuplicates: true, Start: natsSystem{binary: p.nats, syncAlways: true, withIDs: true, net: net}.start},
		"postgres":       {Name: "PostgreSQL", DurablePeer: true, Start: postgresSystem{postgres, plainTable, net}.start},
		"postgres-chain": {Name: "PostgreSQL, chained", DurablePeer: true, Start: postgresSystem{postgres, chainedTable, net}.start},
		"nats":           {Name: "NATS, sync always", DurablePeer: true, Start: natsSystem{binary: p.nats, syncAlways: true, net: net}.start},
		"etcd":           {Name: "etcd", DurablePeer: true, Start: etcdSystem{p.etcd, net}.start},
		"nats-default":   {Name: "NATS default, not durable", Start: natsSystem{binary: p.nats, net: net}.start},
		"raft":           {Name: "raft alone", Start: raftSystem{net}.start},
		"boltdb":         {Name: "Exonode, BoltDB", Args: []string{"--raft-log", "boltdb"}, Relay: net.relay},
	}
	for _, name := range strings.Fields(strings.ReplaceAll(p.systems, ",", " ")) {
		s, ok := known[name]
		switch {
		case !ok:
			return nil, fmt.Errorf("-systems: %q is unknown: choose from %s,%s", name, usualSystems, otherSystems)
		case strings.HasPrefix(name, "postgres") && missing != nil:
			return nil, missing
		}
		systems = append(systems, s)
	}
	return systems, nil
}

// measure runs the plan. The far rows get clusters of their own, so that the other rows pass no proxy.
// After an error, it returns the rows that are complete, or nil.
func (p *plan) measure(ctx context.Context) (all *bench.Contest, _ error) {
	cells, err := p.cells()
	if err != nil {
		return nil, err
	}
	for _, roundTrip := range []time.Duration{0, farRoundTrip} {
		if len(cells[roundTrip]) == 0 {
			continue
		}
		net := &network{roundTrip: roundTrip}
		systems, err := p.entrants(net)
		if err != nil {
			return all, err
		}
		c, err := bench.AlternateCells(ctx, p.cfg, p.rounds, cells[roundTrip], systems...)
		switch {
		case c == nil || len(c.Heats) == 0:
		case all == nil:
			all = c
		default:
			all.Heats = append(all.Heats, c.Heats...)
			all.Warnings = slices.Compact(append(all.Warnings, c.Warnings...))
			all.Machine.LoadAfter = c.Machine.LoadAfter
		}
		if err := errors.Join(err, net.close()); err != nil {
			return all, err
		}
	}
	return all, nil
}
