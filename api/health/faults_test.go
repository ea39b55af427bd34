package health

import (
	"strings"
	"testing"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

// TestDisagreement checks what the report says, and doesn't say, in each state. Node A reports for all.
func TestDisagreement(t *testing.T) {
	node := func(evicted uint64, kind, text string, faults ...api.ArchiveFault) *api.StorageStatus {
		a := &api.ArchiveStatus{Faults: faults}
		if kind != "" {
			a.Problems = []api.ArchiveProblem{{Kind: kind, Text: text}}
		}
		return &api.StorageStatus{Usage: &api.DiskUsage{Plain: api.Tier{Entries: 100 - evicted}, Archived: api.Tier{Entries: evicted}, Archive: a}}
	}
	faulty := func(faults ...api.ArchiveFault) *api.StorageStatus {
		return node(50, api.ArchiveObject, "why", faults...)
	}
	whole, quiet := node(0, "", ""), node(50, "", "")
	first, second := api.ArchiveFault{Last: 9}, api.ArchiveFault{First: 10, Last: 19}
	const risk, spare = "losing a node's disk could lose entries", "keeps working if a node fails"
	for name, test := range map[string]struct {
		nodes      [3]*api.StorageStatus
		says, omit []string
	}{
		"ranges are merged": {
			[3]*api.StorageStatus{faulty(first, second), faulty(second), quiet},
			[]string{risk, "an object in the archive is missing or changed, so eviction has stopped", "copy: entries 0 to 19 (no node)\n", "--from BACKUP", "record-loss"},
			[]string{"--restore-erased"},
		},
		"one node has a range": {
			[3]*api.StorageStatus{faulty(first, second), faulty(api.ArchiveFault{First: 10, Last: 19, Local: true}), quiet},
			[]string{risk, "entries 0 to 9 (no node), entries 10 to 19 (nB)\n", "refill-archive`"}, nil,
		},
		"two nodes have everything": {
			[3]*api.StorageStatus{faulty(first), whole, whole},
			[]string{spare, "(nB, nC)", "refill-archive`"}, []string{"record-loss"},
		},
		"payloads are erased": {
			[3]*api.StorageStatus{faulty(api.ArchiveFault{Last: 9, Erased: true}), whole, quiet},
			[]string{risk, "erased payloads in entries 0 to 9", "exonode redact", "--restore-erased"}, []string{"refill-archive`"},
		},
		"no faults":      {[3]*api.StorageStatus{quiet, faulty(), quiet}, []string{risk, "refill-archive --from", "record-loss"}, nil},
		"a node is down": {[3]*api.StorageStatus{faulty(first), quiet, nil}, []string{risk, "Keep its old data directory"}, nil},
		"another history": {
			[3]*api.StorageStatus{node(50, api.ArchiveHistory, "why"), quiet, quiet},
			[]string{risk, "another history of this chain uses the archive", "eviction has stopped", "take-archive", "cluster recover", "Keep the other"}, nil,
		},
		"an outage": {[3]*api.StorageStatus{node(50, api.ArchiveUnavailable, "why"), quiet, quiet}, []string{spare}, []string{"eviction"}},
		"foreign objects": {
			[3]*api.StorageStatus{node(50, api.ArchiveErasure, "why"), quiet, quiet},
			[]string{spare, "export --archive", "somewhere safe"}, []string{"delete it"},
		},
	} {
		reaches := "ABC"
		if test.nodes[2] == nil {
			reaches = "AB"
		}
		got := Judge([]Answer{said("A", "A", reaches, "ABC", func(s *exonodev1.StatusResponse) {
			for i, m := range s.Members {
				m.Storage = api.StorageToProto(test.nodes[i])
			}
		})})
		text := got.Summary
		for _, p := range got.Problems {
			text += "\n" + p.Text + "\n" + p.Remedy
		}
		for want, parts := range map[bool][]string{true: test.says, false: test.omit} {
			for _, part := range parts {
				if got.State != Degraded || strings.Contains(text, part) != want {
					t.Errorf("%s: %s; want %q: %t\n%s", name, got.State, part, want, text)
				}
			}
		}
	}
}
