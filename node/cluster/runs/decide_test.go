package runs

import (
	"testing"

	"github.com/hashicorp/raft"
)

func TestDecide(t *testing.T) {
	for name, test := range map[string]struct {
		meeting
		want verdict
	}{
		"two sound members":       {meeting{peer: passed, peerOrigin: counted}, accept},
		"the peer has restarted":  {meeting{peer: passed, peerOrigin: sameAddress}, accept},
		"the peer has moved":      {meeting{peer: passed, peerOrigin: moved}, accept},
		"the connection breaks":   {meeting{peerOrigin: sameAddress}, hangUp},
		"a barred node meets one": {meeting{barred: true, peer: passed, peerOrigin: counted}, hangUp},

		"this disk has gone back":                  {meeting{isOlder: true, peer: passed, peerOrigin: sameAddress}, bar},
		"the same, against a quorum":               {meeting{isOlder: true, hasLeader: true, peer: passed, peerOrigin: sameAddress}, bar},
		"the same, by a peer that has moved":       {meeting{isOlder: true, hasLeader: true, peer: passed, peerOrigin: moved}, bar},
		"the same, by the cards of a counted run":  {meeting{isOlder: true, peerOrigin: counted}, bar},
		"the same, by a new run that says no more": {meeting{isOlder: true, peerOrigin: sameAddress}, hangUp},
		"the peer's disk has gone back":            {meeting{peer: older, peerOrigin: sameAddress}, refuse},
		"each disk lacks what the other has seen":  {meeting{isOlder: true, peer: older, peerOrigin: moved}, refuse},

		"this node is a copy":                    {meeting{hasRival: true, peer: passed, peerOrigin: counted}, stop},
		"the same, although it has a quorum":     {meeting{hasRival: true, hasLeader: true, peer: passed, peerOrigin: sameAddress}, stop},
		"the same, although it is barred":        {meeting{barred: true, hasRival: true, peer: passed, peerOrigin: sameAddress}, stop},
		"the same, by a peer that may be one":    {meeting{hasRival: true, peer: passed, peerOrigin: moved}, bar},
		"the peer is a copy":                     {meeting{peer: copied}, dismiss},
		"the copy alone has gone on":             {meeting{peer: copied, peerAhead: true}, dismissBoth},
		"the copy and its original have gone on": {meeting{peer: olderCopy, peerAhead: true}, dismiss},
		"the copy is ahead of a working cluster": {meeting{peer: copied, peerAhead: true, hasLeader: true}, dismiss},
		"a barred node meets a copy":             {meeting{barred: true, peer: copied}, refuse},

		"a cloned cluster":                       {meeting{isOlder: true, hasRival: true, peer: olderCopy, peerAhead: true}, refuse},
		"a cloned cluster, and a node restarts":  {meeting{isOlder: true, hasRival: true, peer: older}, refuse},
		"a cloned cluster, and a node is down":   {meeting{isOlder: true, hasRival: true, hasLeader: true, peer: passed}, refuse},
		"a cloned cluster, of which one is left": {meeting{isOlder: true, peer: copied, peerAhead: true}, refuse},
	} {
		if got := decide(test.meeting); got != test.want {
			t.Errorf("%s: the verdict is %d, want %d", name, got, test.want)
		}
	}
}

// allMeetings returns every input of decide that can occur.
func allMeetings() (all []meeting) {
	for bits := range 1 << 5 {
		has := func(bit int) bool { return bits&(1<<bit) != 0 }
		for _, peer := range []selfCheck{unknown, passed, older, copied, olderCopy} {
			for _, from := range []origin{moved, sameAddress, counted} {
				if from != moved && peer.isCopy() {
					continue // only the challenge of another address names a rival
				}
				all = append(all, meeting{has(0), has(1), has(2), has(3), peer, from, has(4)})
			}
		}
	}
	return all
}

func TestDecideKeepsItsPromises(t *testing.T) {
	for _, m := range allMeetings() {
		v := decide(m)
		accused := m.isOlder || m.hasRival
		givesWay := v == bar || v == stop
		if v == accept && (accused || m.barred || m.peer != passed) {
			t.Errorf("%+v: the connection is used, although an end is in doubt", m)
		}
		if givesWay && (!accused || m.peerOrigin != counted && m.peer != passed) {
			t.Errorf("%+v: the node gives way without the word of a peer that passes", m)
		}
		if m.isOlder && !m.hasRival && m.peer == passed && !givesWay {
			t.Errorf("%+v: a reverted disk goes on", m)
		}
		if v == stop && m.peerOrigin == moved {
			t.Errorf("%+v: the node stops for good, although the peer may be a copy", m)
		}
	}
}

func TestRefuted(t *testing.T) {
	byMoved := Accusation{Server: "a", Run: Mark{ID: "clone"}, Mark: Mark{ID: "original", Addr: "a:1"}, Moved: true}
	atHome := Accusation{Server: "b", Run: Mark{ID: "b2"}, Mark: Mark{ID: "b1", Addr: "b:1"}}
	original := Testimony{Run: "original", Continues: true}
	restarted := Testimony{Run: "later", Continues: true}
	type all = map[raft.ServerID]Testimony
	for name, test := range map[string]struct {
		accusations Accusations
		testimonies all
		want        bool
	}{
		"the original has outlived its copy":      {Accusations{byMoved}, all{"a": original, "b": {}}, true},
		"it has restarted, and all voters agree":  {Accusations{byMoved}, all{"a": restarted, "b": restarted}, true},
		"it has restarted, and a voter is silent": {Accusations{byMoved}, all{"a": restarted, "b": {}}, false},
		"all are silent":                          {Accusations{byMoved}, all{"a": {}, "b": {}}, false},
		"only the accuser is silent":              {Accusations{byMoved}, all{"a": {}, "b": restarted}, false},
		"the accuser has moved back":              {Accusations{byMoved}, all{"a": {Run: "later", Continues: true, FollowsAccuser: true}, "b": restarted}, false},
		"an old snapshot answers":                 {Accusations{byMoved}, all{"a": {Run: "later"}, "b": restarted}, false},
		"the original accuses too":                {Accusations{byMoved}, all{"a": {Run: "original", Continues: true, Accuses: true}}, false},
		"another voter accuses too":               {Accusations{byMoved}, all{"a": original, "b": {Accuses: true}}, false},
		"a second accuser was no copy":            {Accusations{byMoved, atHome}, all{"a": original, "b": restarted}, false},
		"the accusers are unknown":                {nil, all{"a": original, "b": restarted}, false},
	} {
		if got := test.accusations.Refuted(test.testimonies); got != test.want {
			t.Errorf("%s: refuted: %v, want %v", name, got, test.want)
		}
	}
}

// TestAccusationsOnlyGrowStronger repeats an accusation from its member's known address, and then from elsewhere again.
func TestAccusationsOnlyGrowStronger(t *testing.T) {
	doubtful := Accusation{Server: "a", Mark: Mark{Addr: "a:1"}, Moved: true}
	certain := Accusation{Server: "a", Mark: Mark{Addr: "a:1"}, Rival: "rival:1"}
	all, _ := Accusations{}.With(doubtful)
	if _, changed := all.With(doubtful); changed || !all.Refutable() {
		t.Errorf("a repeat changes %+v: %v", all, changed)
	}
	all, changed := all.With(certain)
	all, _ = all.With(doubtful)
	if !changed || len(all) != 1 || all.Refutable() || all.Rival() != "rival:1" {
		t.Errorf("the accusations are %+v", all)
	}
}

func TestGivesWay(t *testing.T) {
	for name, test := range map[string]struct {
		Twins
		want bool
	}{
		"a clone starts beside its original":           {Twins{CopiedFromTwin: true, TwinStarted: true, TwinCovers: true}, true},
		"an old clone starts":                          {Twins{TwinStarted: true, TwinCovers: true}, true},
		"both start at once":                           {Twins{TwinCovers: true}, false},
		"a clone without events finds its original":    {Twins{Started: true, CopiedFromTwin: true, TwinStarted: true, TwinCovers: true}, true},
		"a founder's snapshot finds its later cluster": {Twins{Started: true, TwinStarted: true, TwinCovers: true, TwinHasVoters: true}, true},
		"an idle original finds its clone":             {Twins{Started: true, TwinStarted: true, TwinCovers: true}, false},

		"a successor has taken events":             {Twins{Started: true, TookEvents: true, CopiedFromTwin: true, TwinStarted: true, TwinCovers: true}, false},
		"a successor has taken some, and restarts": {Twins{CopiedFromTwin: true, TwinStarted: true}, false},
		"voters have joined a clone":               {Twins{Started: true, TookEvents: true, TwinStarted: true, TwinCovers: true, TwinHasVoters: true}, false},

		"the old process wakes":                    {Twins{Started: true, Woken: true, TookEvents: true, TwinStarted: true, TwinCovers: true}, true},
		"it wakes before its successor has begun":  {Twins{Started: true, Woken: true, TwinCovers: true}, false},
		"it wakes, and has more than its old copy": {Twins{Started: true, Woken: true, TookEvents: true, TwinStarted: true}, false},
	} {
		if got := test.GivesWay(); got != test.want {
			t.Errorf("%s: gives way: %v, want %v", name, got, test.want)
		}
	}
}
