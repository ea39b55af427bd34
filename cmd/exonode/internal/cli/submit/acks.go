package submit

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/cmd/exonode/internal/cli"
	"github.com/exonode/exonode/fsm"
)

// ackView is the output for an acknowledged event.
type ackView struct {
	// Outcome is "sealed" or "duplicate".
	Outcome   string     `json:"outcome"`
	Sequence  uint64     `json:"sequence"`
	Hash      chain.Hash `json:"hash"`
	Time      string     `json:"time"`
	Workspace string     `json:"workspace"`
	Source    string     `json:"source"`
	ID        string     `json:"id"`
	Verdict   any        `json:"verdict,omitempty"`
	covered
}

func newAckView(ack client.Ack) ackView {
	v := ackView{
		Outcome: "sealed", Sequence: ack.Sequence, Hash: ack.Hash, Time: entryjson.Time(ack.Time),
		Workspace: ack.Key.Workspace, Source: ack.Key.Source, ID: ack.Key.ID,
	}
	if ack.Duplicate {
		v.Outcome = "duplicate"
	}
	if ack.Verdict != nil {
		v.Verdict = entryjson.NewVerdict(ack.Verdict)
	}
	return v
}

var waits = []string{cli.WaitCommitted, cli.WaitDecided, cli.WaitFinal, cli.WaitWitnessed}

// covered is the checkpoint that covers the submitted events, if the command waited for one.
type covered struct {
	// Final is the size of its tree.
	Final uint64 `json:"final,omitempty"`
	// Witnessed lists the outside witnesses that cosigned it, according to the node.
	Witnessed []string `json:"witnessed,omitempty"`
}

// awaitCheckpoint waits for a checkpoint of at least size entries.
func awaitCheckpoint(ctx context.Context, pr *cli.Printer, c *client.Client, wait string, size uint64) (covered, error) {
	n, err := pr.WarnOfOutages(cli.CheckpointReader(c, wait)).Checkpoint(ctx, size)
	if err != nil {
		return covered{}, err
	}
	out := covered{Final: n.Checkpoint.Size}
	if wait != cli.WaitWitnessed {
		return out, nil
	}
	for _, s := range n.Signatures {
		outside := s.Name != n.Checkpoint.Origin && !strings.HasPrefix(s.Name, fsm.CosignerName(""))
		if outside && !slices.Contains(out.Witnessed, s.Name) {
			out.Witnessed = append(out.Witnessed, s.Name)
		}
	}
	return out, nil
}

func (c covered) text() string {
	text := fmt.Sprintf("in the checkpoint of %d entries", c.Final)
	if len(c.Witnessed) > 0 {
		text += ", witnessed by " + strings.Join(c.Witnessed, ", ")
	}
	return text
}
