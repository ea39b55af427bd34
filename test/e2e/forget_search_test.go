package e2e

import (
	"bytes"
	"context"
	endian "encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/exonode/exonode/test/kit/residue"
)

// This file searches all files of a cluster for names, and for their hashes. It uses none of the ledger's code.

// party is a person or a customer. Each of its names contains its word.
type party struct {
	word string
	// places has, for each name, the sequences of its entries modulo 4,096.
	places map[string]map[uint16]bool
}

func newParty(word string) *party { return &party{word, map[string]map[uint16]bool{}} }

func (p *party) add(name string, seq uint64) {
	if p.places[name] == nil {
		p.places[name] = map[uint16]bool{}
	}
	p.places[name][uint16(seq%4096)] = true
}

// hashIn reports whether data has the search index's hash of a name. That has six bytes, but a row has only the last five.
// Five bytes occur by chance in so much data, so they count only with the first byte, or with the place of an entry.
func (p *party) hashIn(data []byte, name string) bool {
	hash := endian.BigEndian.AppendUint64(nil, xxhash.Sum64String(name))[:6]
	for {
		before, after, found := bytes.Cut(data, hash[1:])
		if !found {
			return false
		}
		place := after
		if len(place) >= 2 && place[0] >= 0x80 { // the number of places
			place = place[2:]
		}
		if bytes.HasSuffix(before, hash[:1]) || len(place) >= 2 && p.places[name][endian.BigEndian.Uint16(place)] {
			return true
		}
		data = after
	}
}

// remains lists the files that have something of a party.
type remains struct {
	values []string
	// hashes has the files by name.
	hashes map[string][]string
}

func (r *remains) none() bool { return len(r.values) == 0 && len(r.hashes) == 0 }

func (r *remains) search(p *party, path string, data []byte) {
	if bytes.Contains(data, []byte(p.word)) {
		r.values = slices.Compact(append(r.values, path))
	}
	for name := range p.places {
		if p.hashIn(data, name) {
			r.hashes[name] = slices.Compact(append(r.hashes[name], path))
		}
	}
}

// anyBelow reports whether one of some files is in a directory.
func anyBelow(files []string, dir string) bool {
	return slices.ContainsFunc(files, func(file string) bool { return strings.HasPrefix(file, dir) })
}

// remainsOf searches the archive, and each node's directory and log.
func (c *cluster) remainsOf(parties ...*party) []remains {
	c.t.Helper()
	found := make([]remains, len(parties))
	for i := range found {
		found[i].hashes = map[string][]string{}
	}
	visit := func(path string, d fs.DirEntry, err error) error {
		var data []byte
		if err == nil && d.Type().IsRegular() {
			data, err = os.ReadFile(path)
		}
		if errors.Is(err, fs.ErrNotExist) { // a node has just removed it
			return nil
		}
		if strings.HasSuffix(path, ".sst") {
			data = append(data, c.rowsOf(data)...)
		}
		for content := range residue.Expand(data) {
			for i, p := range parties {
				found[i].search(p, path, content)
			}
		}
		return err
	}
	must(c.t, filepath.WalkDir(c.Archive(), visit))
	for _, n := range c.Nodes() {
		must(c.t, filepath.WalkDir(c.DataDir(n.Name), visit))
		must(c.t, filepath.WalkDir(c.LogFile(n.Name), visit))
	}
	return found
}

// rowsOf decompresses all keys and values in one of Pebble's tables, including overwritten ones.
func (c *cluster) rowsOf(table []byte) (rows []byte) {
	const magic = "\xf0\x9f\xaa\xb3\xf0\x9f\xaa\xb3"
	if !bytes.HasSuffix(table, []byte(magic)) { // it is being written from rows that other files have
		return nil
	}
	var options pebble.Options
	options.EnsureDefaults()
	reader, err := sstable.NewMemReader(table, options.MakeReaderOptions())
	must(c.t, err)
	defer reader.Close()
	iter, err := reader.NewIter(sstable.NoTransforms, nil, nil, sstable.AssertNoBlobHandles)
	must(c.t, err)
	for row := iter.First(); row != nil; row = iter.Next() {
		value, _, err := row.Value(nil)
		must(c.t, err)
		rows = append(rows, row.K.UserKey...)
		rows = append(rows, value...)
	}
	must(c.t, iter.Close())
	return rows
}

// awaitRemains waits until the archive has each party's values, and every node has its values and the hash of each name.
func (c *cluster) awaitRemains(parties ...*party) {
	c.t.Helper()
	c.await("the search to find the names", func(context.Context) (bool, error) {
		for i, found := range c.remainsOf(parties...) {
			if !anyBelow(found.values, c.Archive()) {
				return false, errors.New("the archive lacks " + parties[i].word)
			}
			for _, node := range c.running() {
				for name := range parties[i].places {
					if !anyBelow(found.values, c.DataDir(node)) || !anyBelow(found.hashes[name], c.DataDir(node)) {
						return false, errors.New(node + " lacks " + name + ", or its hash")
					}
				}
			}
		}
		return true, nil
	})
}

func (c *cluster) checkForgotten(parties ...*party) {
	c.t.Helper()
	for i, found := range c.remainsOf(parties...) {
		if !found.none() {
			c.t.Fatalf("%q is still in %q, and hashes are in %q", parties[i].word, found.values, found.hashes)
		}
	}
}
