package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/exonode/exonode/internal/files/outfile"
)

// This file has the files through which a lab and its nodes learn about each other.

// peersFile maps the nodes' peer and gossip addresses to their names.
const peersFile = "peers.json"

// savePeers writes peersFile. If nodes may run other builds, it stays empty: they would not understand how a node
// introduces itself to the peers that it finds there. Such a lab can't break links between nodes.
func (l *Lab) savePeers(nodes []Node) error {
	names := make(map[string]string)
	for _, n := range nodes {
		if l.cfg.NodeBinary == nil {
			names[n.Peer] = n.Name
			names[n.Gossip] = n.Name
		}
	}
	b, err := json.Marshal(names)
	if err != nil {
		return err
	}
	if err := outfile.WriteBytes(context.Background(), filepath.Join(l.cfg.Dir, peersFile), 0o600, b); err != nil {
		return fmt.Errorf("write the lab's addresses: %w", err)
	}
	return nil
}

// Locator returns faults.Config.Locate for a node of the lab in a directory. The lab saves a node's addresses
// before it starts that node, so the function reads them again if it doesn't know one.
func Locator(dir string) func(addr string) (name string) {
	var mu sync.Mutex
	names := make(map[string]string)
	return func(addr string) string {
		mu.Lock()
		defer mu.Unlock()
		if names[addr] == "" {
			b, _ := os.ReadFile(filepath.Join(dir, peersFile))
			_ = json.Unmarshal(b, &names) // after an error, the address stays unknown
		}
		return names[addr]
	}
}

// HitsBeside returns the file in which a node notes its faults' hits, given the file with its plan.
func HitsBeside(plan string) string { return strings.TrimSuffix(plan, ".json") + ".log" }

// HitsFile returns the file in which a node notes its faults' hits.
func (l *Lab) HitsFile(name string) string { return HitsBeside(l.planFile(name)) }
