package auditreport_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/csv"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/exonode/exonode/catalog"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/cmd/exonode/audit/auditreport"
	"github.com/exonode/exonode/fsm/verifier"
	"github.com/exonode/exonode/gates"
)

type row map[string]string

// rows reads a list of a report.
func rows(t *testing.T, report memory, list string) (all []row) {
	t.Helper()
	lines, err := csv.NewReader(bytes.NewReader(report["population/"+list+".csv"].Data)).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	for _, cells := range lines[1:] {
		r := make(row)
		for i, name := range lines[0] {
			r[name] = cells[i]
		}
		all = append(all, r)
	}
	return all
}

// matching returns the rows that have all of some cells.
func matching(all []row, want row) []row {
	return slices.DeleteFunc(slices.Clone(all), func(r row) bool {
		for name, value := range want {
			if r[name] != value {
				return true
			}
		}
		return false
	})
}

// inForce reports whether a row of rights.csv or approvers.csv applies after an entry.
func (r row) inForce(h *chain.Header) bool {
	from, _ := strconv.ParseUint(r["from_entry"], 10, 64)
	until, err := strconv.ParseUint(r["until_entry"], 10, 64)
	return from <= h.Sequence && (err != nil || h.Sequence < until)
}

// replay calls visit with each entry of a recorded chain, and the state after it.
func replay(t *testing.T, name string, visit func(*chain.Header, gates.State)) {
	t.Helper()
	r, _, err := recorded(t, name).Open()
	if err != nil {
		t.Fatal(err)
	}
	result, _ := verifier.Verify(t.Context(), verifier.Chain{Source: r}, verifier.Observer{After: func(e *chain.Entry, s verifier.State) error {
		visit(&e.Header, s.View().Gates())
		return nil
	}})
	if err := result.Err(); err != nil {
		t.Fatal(err)
	}
}

// TestEveryAct: each kind of act either changes someone's access in the recorded chain, and is in access.csv
// with that person's name, or is known to change no access.
func TestEveryAct(t *testing.T) {
	changes := map[string]row{
		catalog.KindChainGenesis:          {"principal": "dan", "change": "granted", "access": "reader"},
		catalog.KindGovernanceGenesis:     {"principal": "quinn", "change": "granted", "access": "team:payroll"},
		catalog.KindGovernanceAmend:       {"principal": "rosa", "change": "removed", "access": "team:payroll", "approved_by": "legislator2"},
		catalog.KindGovernanceSupersede:   {"principal": "quinn", "change": "removed", "access": "team:payroll"},
		catalog.KindGovernanceSignIn:      {"principal": "tess", "change": "granted", "access": "team:payroll", "requested_by": "tess"},
		catalog.KindGovernanceGrantExpire: {"principal": "dan", "change": "expired", "access": "team:payroll"},
		catalog.KindAuthGrant:             {"principal": "tim", "change": "granted", "access": "approver", "scope": "workspace=prod"},
		catalog.KindAuthRevoke:            {"principal": "tim", "change": "removed", "access": "approver"},
		catalog.KindAuthTokenIssue:        {"principal": "dan", "change": "granted", "approved_by": "approver"},
		catalog.KindAuthTokenRevoke:       {"principal": "dan", "change": "removed"},
		catalog.KindAuthKeyRegister:       {"principal": "tess", "change": "granted"},
		catalog.KindAuthKeyRevoke:         {"principal": "dan", "change": "removed", "requested_by": "judge"},
		catalog.KindAuthSuspend:           {"principal": "quinn", "change": "suspended", "scope": "workspace=staff"},
		catalog.KindAuthRestore:           {"principal": "quinn", "change": "restored"},
		catalog.KindChainCheckpoint:       {"principal": "pia", "change": "restored"}, // it lets deadlines pass
		catalog.KindChainRecover:          {"principal": "approver", "change": "granted", "access": "submitter"},
	}
	others := regexp.MustCompile(`^(boot|catalog|cluster|discovery|mesh)\.|^auth\.(attempt|decision)$|^chain\.(emergency|erase|erase\.end|expire|expire\.resume|hold|loss|redact|release|rotate|tally|tally\.begin|verify)$|` +
		`^governance\.(approve|deny|escalate|expire|forgo|permit|reject|retract|review\.close|review\.overdue|start|veto|warn|withdraw)$`)
	_, report := write(t, recorded(t, "teams"))
	access := rows(t, report, "access")
	for _, act := range gates.Acts() {
		own := matching(access, row{"kind": act.Kind})
		switch want := changes[act.Kind]; {
		case want != nil && len(matching(own, want)) == 0:
			t.Errorf("access.csv has no %s with %v, only %v", act.Kind, want, own)
		case want == nil && (act.People || len(own) > 0 || !others.MatchString(act.Kind)):
			t.Errorf("if %s can change someone's access, add it to testdata/teams.sh and to this test", act.Kind)
		}
	}
}

// TestRights: after each entry, rights.csv has exactly the roles, teams, keys and suspensions of the state.
func TestRights(t *testing.T) {
	for _, name := range []string{"city", "teams"} {
		_, report := write(t, recorded(t, name))
		rights := rows(t, report, "rights")
		replay(t, name, func(h *chain.Header, s gates.State) {
			want, got := make(map[string]bool), make(map[string]bool)
			for _, g := range s.Grants() {
				want[fmt.Sprint(g.Principal, "/", g.Role, "/", g.Scope)] = true
				for _, team := range s.TeamsOf(g.Principal) {
					want[g.Principal+"/team:"+team+"/"] = true
				}
			}
			for _, k := range slices.DeleteFunc(slices.Clone(s.Keys()), func(k gates.Key) bool { return k.Revoked }) {
				want[k.Principal+"/key "+k.ID+"/"] = true
			}
			for _, x := range s.Suspensions() {
				want[x.Principal+"/suspension/"+x.Scope()] = true
			}
			for _, r := range rights {
				if r.inForce(h) && !strings.HasPrefix(r["access"], "token") && !strings.HasPrefix(r["principal"], "anyone ") {
					got[r["principal"]+"/"+r["access"]+"/"+r["scope"]] = true
				}
			}
			if !maps.Equal(got, want) {
				t.Fatalf("%s, after entry %d:\n got %v\nwant %v", name, h.Sequence, got, want)
			}
		})
	}
}

// TestApprovers: after each entry, approvers.csv has exactly those whose approval the gates would await.
func TestApprovers(t *testing.T) {
	_, report := write(t, recorded(t, "teams"))
	approvers := rows(t, report, "approvers")
	requests := map[string]*gates.Request{
		"bonus.pay":             {Workspace: "default", Kind: "bonus.pay", Gate: "event.submit"},
		"prod/app.deploy":       {Workspace: "prod", Kind: "app.deploy", Gate: "event.submit"},
		"gate governance.amend": {Workspace: "system", Kind: catalog.KindGovernanceAmend, Gate: catalog.GateGovernanceAmend},
		"governance.supersede":  {Workspace: "system", Kind: catalog.KindGovernanceSupersede, Gate: catalog.GateGovernanceAmend},
		"any other request":     {Workspace: "prod", Kind: "agent.kill", Gate: "agent.kill"},
	}
	seen := make(map[string]bool)
	replay(t, "teams", func(h *chain.Header, s gates.State) {
		for what, request := range requests {
			var got []string
			for _, r := range matching(approvers, row{"what": what}) {
				if r.inForce(h) && !strings.HasPrefix(r["principal"], "anyone ") {
					got, seen[r["principal"]] = append(got, r["principal"]), true
				}
			}
			slices.Sort(got)
			if s.Policy() != nil && !slices.Equal(got, s.Deciders(request)) {
				t.Fatalf("%s, after entry %d: got %v, want %v", what, h.Sequence, got, s.Deciders(request))
			}
		}
	})
	for _, name := range []string{"pia", "quinn", "rosa", "dan", "tess", "tim"} {
		if !seen[name] {
			t.Errorf("%s could never approve", name)
		}
	}
}

// TestAccessInPeriod: a report has the rights that overlap its period, as they were when it ended.
func TestAccessInPeriod(t *testing.T) {
	in := recorded(t, "teams")
	replay(t, "teams", func(h *chain.Header, _ gates.State) {
		at := time.Unix(0, h.Time)
		if h.Kind == catalog.KindAuthSuspend && h.Subject == "quinn" {
			in.From = at
		} else if h.Kind == catalog.KindAuthRestore {
			in.To = at
		}
	})
	r, report := write(t, in)
	for list, wanted := range map[string][]row{
		"roles": {
			{"principal": "rosa", "role": "team:payroll", "granted_by": "the first policy"},
			{"principal": "quinn", "role": "team:payroll", "suspended": "from workspace=staff"},
			{"principal": "tim", "role": "approver", "approved_by": "approver"},
		},
		"rights": {
			{"principal": "tim", "access": "approver", "until": ""},
			{"principal": "tess", "access": "team:payroll", "ended": "expired"},
			{"principal": "tess", "ended": "expired", "until_entry": ""}, // her session
		},
		"approvers": {{"principal": "quinn", "what": "bonus.pay", "limits": "suspended from workspace=staff", "until": ""}},
	} {
		for _, want := range wanted {
			if len(matching(rows(t, report, list), want)) != 1 {
				t.Errorf("%s.csv has not one row with %v", list, want)
			}
		}
	}
	var removed []string
	for _, x := range r.Access.Removals {
		removed = append(removed, x.Principal+": "+strings.Join(x.Lost, ", "))
	}
	if want := []string{"dan: team:payroll expired", "quinn: suspended", "tess: team:payroll expired"}; !slices.Equal(removed, want) {
		t.Errorf("removed %q, want %q", removed, want)
	}

	in.From, in.To = in.To, day("9999-12-31")
	_, report = write(t, in)
	for _, list := range []string{"rights", "approvers"} {
		if got := matching(rows(t, report, list), row{"principal": "tess"}); len(got) > 1 || len(got) == 1 && !strings.HasPrefix(got[0]["access"], "key ") {
			t.Errorf("after her session, %s.csv has %v", list, got)
		}
	}
}

// TestRowsNamePeople: each line of each list names an account, and the owner of each token, key and node in it.
func TestRowsNamePeople(t *testing.T) {
	owners, people := make(map[string]string), []string{"cluster", "an unknown caller", "anyone at"}
	replay(t, "teams", func(_ *chain.Header, s gates.State) {
		for _, x := range s.Tokens() {
			owners[x.ID] = x.Principal
		}
		for _, k := range s.Keys() {
			owners[k.ID] = k.Principal
		}
		for _, g := range s.Grants() {
			people = append(people, g.Principal)
		}
	})
	slices.Sort(people)
	someone := regexp.MustCompile(`(^|,)(` + strings.Join(slices.Compact(people), "|") + `)\b`)
	bareNode := regexp.MustCompile(`\bnode:\w+[^\w ]`)
	_, report := write(t, recorded(t, "teams"))
	for name := range names(report) {
		if !strings.HasSuffix(name, ".csv") || name == "population/kinds.csv" {
			continue
		}
		for _, line := range strings.Split(strings.TrimSpace(string(report[name].Data)), "\n")[1:] {
			if !someone.MatchString(line) || bareNode.MatchString(line) {
				t.Errorf("%s names nobody, or a node by its ID alone: %s", name, line)
			}
			for id, owner := range owners {
				if strings.Contains(line, id) && !strings.Contains(line, owner) {
					t.Errorf("%s has %s without %s: %s", name, id, owner, line)
				}
			}
		}
	}
}

// TestApprovedEventOfQueue: the queue of an older release recorded the event as refused, since it had to wait.
func TestApprovedEventOfQueue(t *testing.T) {
	in := recorded(t, "teams")
	if got := exceptions(t, in, "arrival"); got != "" {
		t.Errorf("got %s", got)
	}
	_, report := write(t, in)
	if want := (row{"id": "b-17", "requested_by": "host", "approved_by": "tess", "details": "amount 2500"}); len(matching(rows(t, report, "changes"), want)) != 1 {
		t.Errorf("changes.csv lacks %v", want)
	}
	if want := (row{"source": "hr", "sent_by": "host", "lost": "0"}); len(matching(rows(t, report, "queues"), want)) != 1 {
		t.Errorf("queues.csv lacks %v", want)
	}
}

// TestStrata: approved changes and emergencies have groups of their own, and each change is in one group.
func TestStrata(t *testing.T) {
	for _, name := range []string{"city", "teams"} {
		in := recorded(t, name)
		in.Sample = auditreport.MaxSample
		r, _ := write(t, in)
		drawn := make(map[string]uint64)
		for _, group := range r.Drawn {
			for _, s := range group.Samples {
				drawn[s.Decision]++
				if (s.Decision == "approved") != strings.Contains(group.Title, "approved") || (s.Decision == "emergency") != strings.Contains(group.Title, "emergency") {
					t.Errorf("%s: entry %d is %s, and among the %s", name, s.Entry, s.Decision, group.Title)
				}
			}
		}
		if !maps.Equal(drawn, r.Decisions) || min(drawn["approved"], drawn["emergency"]) == 0 {
			t.Errorf("%s: drew %v of %v", name, drawn, r.Decisions)
		}
	}
}

// TestFirstFormat: the first format has the bytes that its release wrote. testdata/teams.sh shows the hash.
func TestFirstFormat(t *testing.T) {
	for _, name := range []string{"city", "alone", "teams"} {
		in := recorded(t, name)
		in.Format, in.Sample = auditreport.Format, auditreport.MaxSample
		_, report := write(t, in)
		hash := sha256.New()
		for _, file := range slices.Sorted(maps.Keys(report)) {
			hash.Write(report[file].Data)
		}
		if got, want := fmt.Sprintf("%x\n", hash.Sum(nil)), string(read(t, "testdata", name, "first-format.sha256")); got != want {
			t.Errorf("%s: the files have hash %s, want %s", name, got, want)
		}
	}
}
