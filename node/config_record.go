package node

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/node/journal"
)

const (
	// maxRepeated is the most bytes of unchanged settings that a boot.config repeats. Hundreds of destinations may each
	// get a new token every few minutes.
	maxRepeated = 2 << 10
	// maxSources leaves room for the rest of a payload. It suffices for about 5,000 destinations.
	maxSources = chain.DefaultMaxPayload - 4<<10
)

// configRecorder records a boot.config at the start, and another before each change of a followed file takes effect.
// Every rules version accepts that from any node. Not safe for concurrent use.
type configRecorder struct {
	// cfg lacks the settings that come from followed files, and fixed describes it.
	cfg     Config
	fixed   []string
	journal *journal.Journal
	emptied *emptiedFiles

	reloads int
	hash    string // in the last entry
}

func newConfigRecorder(p *process) *configRecorder {
	cfg := p.cfg
	if cfg.Files != nil {
		cfg.dropFollowed()
	}
	return &configRecorder{cfg: cfg, fixed: cfg.recordedSources(), journal: p.journal, emptied: p.emptied}
}

// record is the argument of reread.Set.Record. The outbox keeps the entry while the cluster has no leader.
func (r *configRecorder) record(change reread.Change) error {
	hash, err := r.cfg.hash(change.Settings...)
	if err != nil {
		return fmt.Errorf("hash the configuration: %w", err)
	}
	nodeID := r.journal.NodeID
	settings := slices.Concat(r.fixed, change.Settings)
	if hash == r.hash && fitting(settings, maxRepeated) < len(settings) {
		// Readers, among them version 0.3.0, take the newest entry with a node's ID for all its settings.
		settings = []string{"other settings of node " + nodeID + " unchanged"}
		nodeID = ""
	}
	sources := slices.Concat(change.Summary, settings)
	if n := fitting(sources, maxSources); n < len(sources) {
		sources = append(sources[:n], fmt.Sprintf("%d more lines don't fit", len(sources)-n))
	}
	payload := catalog.BootConfig{NodeID: nodeID, ConfigHash: hash, Sources: sources}
	if len(change.Summary) == 0 {
		err = r.journal.Record("config", "", payload) // a full outbox must not keep the node from starting
	} else {
		r.reloads++
		err = r.journal.Append(catalog.KindBootConfig, r.journal.ID(fmt.Sprint("config/reload/", r.reloads)), "", payload)
	}
	if err != nil {
		return err
	}
	r.hash = hash
	r.emptied.follow(change.Settings)
	return nil
}

// fitting returns how many of the first lines fit a JSON array of a given size.
func fitting(lines []string, size int) int {
	for i, line := range lines {
		b, _ := json.Marshal(line) // strings always encode
		size -= len(b) + len(",")
		if size < 0 {
			return i
		}
	}
	return len(lines)
}

// dropFollowed removes the first values of the settings that Files replaces.
func (c *Config) dropFollowed() {
	if c.ForwardFile != nil {
		c.Forward = nil
	}
	if c.Checkpoints.RenewWitnesses != nil {
		c.Checkpoints.Witnesses = nil
	}
	if c.Checkpoints.RenewWitnessLogs != nil {
		c.Checkpoints.WitnessLogs = nil
	}
}

// recordedSources returns the sources for boot.config. They name each receiver and the archive, so that the chain
// shows where its entries go.
func (c *Config) recordedSources() []string {
	sources := slices.Clone(c.Sources)
	for _, d := range c.Forward {
		sources = append(sources, forwardSource(d.Name, d.Target, d.Settings))
	}
	if at := c.Storage.Tiers.location(); at != "" {
		if b, err := bucket.Open(at); err == nil { // validate has reported the error
			sources = append(sources, archiveSource+b.String())
		}
	}
	if c.Webhook != nil {
		sources = append(sources, "requests announced to "+c.Webhook.Origin())
	}
	return sources
}
