package node

import (
	"crypto/tls"
	"log/slog"
	"strings"
	"testing"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/fsm"
)

// TestAdvertise checks that a node refuses to announce an address that nobody can dial.
func TestAdvertise(t *testing.T) {
	for host, valid := range map[string]bool{
		"10.0.0.1": true, "fd00::1": true, "node_1.example.org.": true,
		"10.0.0.1:7480": false, "node1:7480": false, "[fd00::1]": false, "https://node1": false, "0.0.0.0": false, "$(POD_IP)": false,
	} {
		c := Config{
			DataDir: "data", Cluster: &ClusterFile{Genesis: new(fsm.Genesis)}, Logger: slog.New(slog.DiscardHandler), Fatal: func(error) {},
			Listen: Listen{Peer: ":7480", Gossip: ":7481", Advertise: host}, API: API{Listen: "127.0.0.1:7482"},
		}
		if err := c.Check(); (err == nil) != valid || !valid && !strings.Contains(err.Error(), "--advertise") {
			t.Errorf("%s: %v", host, err)
		}
	}
}

// TestConfigHash checks that the hash in boot.config shows changes that an auditor looks for.
func TestConfigHash(t *testing.T) {
	seen := map[string]string{}
	for name, change := range map[string]func(*Config){
		"nothing":       func(*Config) {},
		"TLS":           func(c *Config) { c.API.TLS = &tls.Config{MinVersion: tls.VersionTLS13} },
		"insecure API":  func(c *Config) { c.API.Insecure = true },
		"open API":      func(c *Config) { c.API.Open = true },
		"anonymous":     func(c *Config) { c.API.Anonymous = "admin" },
		"public log":    func(c *Config) { c.API.PublicLog = true },
		"rate":          func(c *Config) { c.API.WorkspaceRate = 1 },
		"metrics":       func(c *Config) { c.API.PrivateMetrics = true },
		"no cosigning":  func(c *Config) { c.Checkpoints.Off = true },
		"witnesses":     func(c *Config) { c.Checkpoints.Witnesses = &checkpoint.Policy{Quorum: checkpoint.NoQuorum} },
		"witnessed log": func(c *Config) { c.Checkpoints.WitnessLogs = []checkpoint.Key{{Name: "other"}} },
		"rehearsal":     func(c *Config) { c.Rehearsal = true },
		"chaos":         func(c *Config) { c.Chaos = true },
	} {
		c := Config{Cluster: new(ClusterFile)}
		change(&c)
		hash, err := c.hash()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if other, same := seen[hash]; same {
			t.Errorf("%s and %s have the same hash", name, other)
		}
		seen[hash] = name
	}
}
