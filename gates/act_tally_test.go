package gates_test

import (
	"testing"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/tally"
	"github.com/exonode/exonode/gates"
)

func TestFoldTallies(t *testing.T) {
	hash := func(policy []byte) [32]byte { return chain.PolicyHash(policy) }
	s := gates.NewState(hash)
	fold := func(why string, f gates.Fact, accepted bool) {
		t.Helper()
		f.Workspace = catalog.SystemWorkspace
		if f.Payload == nil {
			f.Payload = []byte("{}")
		}
		next, err := s.Fold(f)
		if (err == nil) != accepted {
			t.Fatalf("%s: %v", why, err)
		}
		encoded, _ := next.AppendBinary(nil)
		if s, err = gates.DecodeState(encoded, hash); err != nil {
			t.Fatal(err)
		}
	}
	begin := gates.Fact{Kind: tally.BeginKind, Sequence: 5, Time: 50}
	answer := func(source, id string) gates.Fact {
		subject := tally.Statement{Moment: tally.Moment{Size: 5, Time: 50, Series: 5}}.Subject()
		return gates.Fact{Kind: tally.Kind, Source: source, ID: id, Subject: subject}
	}
	s, _ = s.Raise(gates.TallyRules - 1)
	fold("older rules", begin, false)
	s, _ = s.Raise(gates.TallyRules)
	fold("no begin", answer(tally.Source, "tally-5"), false)
	fold("a begin", begin, true)
	fold("another source", answer("exonode:node", "tally-5"), false)
	fold("a recovery's id", answer(tally.Source, "recover-1"), false)
	fold("its tally", answer(tally.Source, "tally-5"), true)
	fold("a second tally", answer(tally.Source, "tally-5"), false)
	loss := lossOf(chain.Loss{First: 1, Last: 2, Headers: true})
	fold("a loss", gates.Fact{Kind: catalog.KindChainLoss, Sequence: 9, Subject: "1-2", Payload: loss}, true)
	fold("lost headers", begin, false)
}
