package founders

import (
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// A trial is one person's cluster, in which a legislator's amendment needs no approval. Its policy is production's, with
// an override that lets amendments pass. A rule marks the policy, and the verdict of each such amendment.
var trialRule = gates.Rule{ID: "amend.trial", Branch: gates.Legislative, Severity: gates.Advisory, When: "gate == 'governance.amend'"}

func selectsAmendments(o gates.Override) bool { return o.Kind == catalog.KindGovernanceAmend }

// IsTrial reports whether a policy is a trial's.
func IsTrial(p *gates.Policy) bool {
	return slices.Contains(p.Rules, trialRule) && slices.ContainsFunc(p.Overrides, selectsAmendments)
}

// Trial returns what a file's policy means in a trial. That is p itself if the file names an environment, or has its
// own settings for amendments.
func Trial(p *gates.Policy, document []byte) *gates.Policy {
	type item struct{ Gate, Kind string }
	var file struct {
		Environment          string
		Overrides, Approvals []item
	}
	if yaml.Unmarshal(document, &file) != nil || file.Environment != "" || slices.ContainsFunc(slices.Concat(file.Overrides, file.Approvals),
		func(x item) bool {
			return x.Gate == catalog.GateGovernanceAmend || x.Kind == catalog.KindGovernanceAmend
		}) {
		return p
	}
	const most = 10_000
	trial := *p
	trial.Rules = append(slices.Clone(p.Rules), trialRule)
	trial.Overrides = append(slices.Clone(p.Overrides),
		gates.Override{Kind: catalog.KindGovernanceAmend, Elevate: &chain.Effect{most, most, most, most, most}, Norm: new(uint16(gates.MaxNorm))})
	trial.SortGovernment()
	slices.SortFunc(trial.Overrides, gates.CompareOverrides)
	return &trial
}

// Successor returns what a file's policy means in a cluster whose policy is now: a trial stays a trial, and names stay
// erasable unless the file says otherwise.
func Successor(now, p *gates.Policy, document []byte) *gates.Policy {
	if _, set := NamesSetting(document); now.ErasableNames && !set {
		p = new(*p)
		p.ErasableNames = true
	}
	if IsTrial(now) {
		return Trial(p, document)
	}
	return p
}
