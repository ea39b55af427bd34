package cli

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/entrycsv"
	"github.com/exonode/exonode/chain/entryjson"
	"github.com/exonode/exonode/client"
	"github.com/exonode/exonode/gates"
	"github.com/exonode/exonode/gates/about"
	"github.com/exonode/exonode/node/server/describe"
)

// EntryView renders an entry.
func EntryView(e *client.Entry) (entryjson.Entry, error) {
	decoded, err := e.Record.Decode()
	if err != nil {
		return entryjson.Entry{}, fmt.Errorf("entry %d: %w", e.Sequence, err)
	}
	v := entryjson.New(&decoded)
	v.Payload.Explain(e.Expired, e.Lost)
	return v, nil
}

// PrintEntry prints an entry for people.
func PrintEntry(p *Page, v entryjson.Entry) {
	p.Field("sequence", fmt.Sprint(v.Sequence))
	p.Field("time", v.Time)
	p.Field("event time", v.Extra.ClientTime)
	p.Field("workspace", v.Workspace)
	p.Field("kind", v.Kind)
	p.Field("source", v.Source)
	p.Field("id", v.ID)
	p.Field("subject", v.Subject)
	p.Field("actor", ActorText(v.Actor, v.Principal))
	p.Field("principal", v.Principal)
	if v.Verdict != nil {
		p.Field("verdict", VerdictText(v.Verdict.Decision, v.Verdict.Gate, v.Verdict.Reasons))
		p.Field("effect", effectText(&v.Verdict.Effective))
		for _, name := range slices.Sorted(maps.Keys(v.Verdict.Facts)) {
			p.Field("fact", name+" = "+string(v.Verdict.Facts[name]))
		}
	}
	if len(v.Causes) > 0 {
		p.Field("caused by", "entry "+strings.ReplaceAll(strings.Trim(fmt.Sprint(v.Causes), "[]"), " ", ", entry "))
	}
	p.Field("extensions", entrycsv.Extensions(&v))
	p.Field("hash", v.Hash.String())
	p.Field("previous", v.Extra.Previous.String())
	p.Field("sealed by", v.Extra.SealingNode)
	p.Field("vouched by", v.Extra.Attestation)
	payload := fmt.Sprintf("%d bytes", v.Payload.Size)
	if v.Payload.ContentType != "" {
		payload += ", " + v.Payload.ContentType
	}
	switch {
	case v.Payload.Lost != 0:
		payload += fmt.Sprintf(", lost, as entry %d records", v.Payload.Lost)
	case v.Payload.Expired:
		payload += ", expired"
	case v.Payload.Redacted:
		payload += ", redacted"
	}
	p.Field("payload", payload)
	_, erases := ErasureIn(&v)
	show := func(d entryjson.Data) {
		if erases {
			d.JSON = longList.ReplaceAll(d.JSON, []byte(`$1…"`))
		}
		PrintData(p, d)
	}
	show(v.Payload.Data)
	if v.Beside != nil {
		p.Field("requested", "the payload of the event that needs approval")
		show(*v.Beside)
	}
	if erases {
		p.Field("entries", fmt.Sprintf("`exonode list --erasure %d` lists them; -o json shortens nothing", v.Sequence))
	}
}

// ActorText shows an actor as its sender's claim. It returns "" if there is no actor.
func ActorText(actor, principal string) string {
	if actor == "" {
		return ""
	}
	return actor + " (as " + principal + " claims)"
}

// longList matches a long list in the payload of an erasure. It may have a megabyte.
var longList = regexp.MustCompile(`("(?:entries|kept)":"[\d,*]{60})[\d,*]+"`)

// ErasureIn returns the erasure that an entry records or requests.
func ErasureIn(v *entryjson.Entry) (catalog.ChainErase, bool) {
	workspace := v.Workspace
	kind := v.Kind
	payload := v.Payload.Data.JSON
	if kind == catalog.KindGovernanceEscalate && v.Beside != nil {
		asked, _ := about.Named(payload) // an unknown event is no erasure
		workspace = asked.Workspace
		kind = asked.Kind
		payload = v.Beside.JSON
	}
	p, ok := describe.Erasure(kind, payload)
	return p, ok && workspace == catalog.SystemWorkspace
}

// PrintData prints an entry's payload.
func PrintData(p *Page, d entryjson.Data) {
	switch {
	case len(d.JSON) > 0:
		p.payload(string(d.JSON))
	case len(d.Base64) > 0:
		p.Printf("  base64 %q\n", base64.StdEncoding.EncodeToString(d.Base64))
	}
}

// VerdictText describes a verdict in one line.
func VerdictText(decision, gate string, reasons []string) string {
	text := decision
	if gate != gates.GateEventSubmit { // this gate stands for the policy itself
		text += " by gate " + gate
	}
	if len(reasons) > 0 {
		text += ": " + strings.Join(reasons, ", ")
	}
	return text
}

func effectText(e *entryjson.Effect) string {
	var parts []string
	for _, x := range []struct {
		name  string
		value json.Number
	}{{"risk", e.Risk}, {"fairness", e.Fairness}, {"privacy", e.Privacy}, {"novelty", e.Novelty}, {"security", e.Security}} {
		if x.value != "0" {
			parts = append(parts, x.name+"="+string(x.value))
		}
	}
	return strings.Join(parts, " ")
}

// HeadView is the printed form of a head.
type HeadView struct {
	Chain chain.ID   `json:"chain"`
	Epoch uint64     `json:"epoch"`
	Size  uint64     `json:"size"`
	Hash  chain.Hash `json:"hash"`
	Root  chain.Hash `json:"root"`
	Time  string     `json:"time,omitempty"`
}

// NewHeadView returns the printed form of a head.
func NewHeadView(h client.Head) HeadView {
	v := HeadView{Chain: h.Chain, Epoch: h.Epoch, Size: h.Size, Hash: h.Hash, Root: h.Root}
	if h.Size > 0 {
		v.Time = entryjson.Time(h.Time)
	}
	return v
}

// Print prints the head for people.
func (v HeadView) Print(p *Page) {
	p.Printf("chain    %s\nepoch    %d\nentries  %d\nhash     %s\nroot     %s\ntime     %s\n",
		v.Chain, v.Epoch, v.Size, v.Hash, v.Root, OrDash(v.Time))
}
