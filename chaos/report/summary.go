package report

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chaos/history"
)

// Format is the version of the JSON structure. It changes if the old structure could be misread,
// but not for additional fields.
const Format = "exonode-chaos-report/1"

// Seconds is a time since the start of the run, or a duration. In JSON it is a decimal number of
// seconds with microseconds. A negative value means that there is none, and is null in JSON.
type Seconds time.Duration

// None means that nothing was measured.
const None Seconds = -1

// Duration returns s as a time.Duration.
func (s Seconds) Duration() time.Duration { return time.Duration(s) }

// MarshalJSON implements json.Marshaler.
func (s Seconds) MarshalJSON() ([]byte, error) {
	if s < 0 {
		return []byte("null"), nil
	}
	return strconv.AppendFloat(nil, s.Duration().Round(time.Microsecond).Seconds(), 'f', -1, 64), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *Seconds) UnmarshalJSON(b []byte) error {
	var f *float64
	if err := json.Unmarshal(b, &f); err != nil {
		return fmt.Errorf("seconds: %w", err)
	}
	*s = None
	if f != nil {
		*s = Seconds(time.Duration(*f * float64(time.Second)).Round(time.Microsecond))
	}
	return nil
}

// Interval is a part of the run.
type Interval struct {
	From  Seconds `json:"from"`
	Until Seconds `json:"until"`
}

// Duration returns the length of the interval.
func (i Interval) Duration() time.Duration { return time.Duration(i.Until - i.From) }

// Summary is the content of a report.
type Summary struct {
	Format string `json:"format"`
	// Held reports that there were checkers and that all of them passed.
	Held bool `json:"held"`
	// Inconclusive reports that no checker found a problem, but that no fault had an effect.
	Inconclusive bool   `json:"inconclusive,omitempty"`
	Run          Run    `json:"run"`
	Counts       Counts `json:"counts"`
	// Longest is the longest time without a successful append, including the start and end of the
	// run.
	Longest Interval `json:"longest_without_a_write"`
	// Operations are the clients' operations, by kind and by how they were sent.
	Operations []Operation `json:"operations"`
	// Codes are the API's error codes for unsuccessful operations, most frequent first.
	Codes    []Code            `json:"codes"`
	Verdicts []history.Verdict `json:"verdicts"`
	Faults   []Fault           `json:"faults"`
	// Missed are the planned faults that didn't happen, in order.
	Missed []Missed `json:"missed"`
	// States are the states of each node, by node and time.
	States []State `json:"states"`
	// Cuts are the intervals with cut or bad links, in order.
	Cuts     []Cut     `json:"cuts"`
	Series   Series    `json:"series"`
	Replicas []Replica `json:"replicas"`
	// Pictures are the names of the pictures that checkers drew. Only the HTML report contains
	// them.
	Pictures []string `json:"pictures"`
}

// Run describes the run.
type Run struct {
	Title   string    `json:"title"`
	Command string    `json:"command"`
	Seed    uint64    `json:"seed"`
	Version string    `json:"version"`
	Began   time.Time `json:"began"`
	Length  Seconds   `json:"length"`
	Nodes   []string  `json:"nodes"`
	// Joined is the number of nodes that joined during the run.
	Joined int `json:"joined,omitempty"`
}

// Counts are the totals of a run.
type Counts struct {
	// Acknowledged, Unknown and Failed are the numbers of appends by outcome. Duplicates are the
	// acknowledged ones whose event was already in the chain.
	Acknowledged int `json:"acknowledged"`
	Duplicates   int `json:"duplicates"`
	Unknown      int `json:"unknown"`
	Failed       int `json:"failed"`
	// Reads is the number of answered reads.
	Reads      int `json:"reads"`
	Watches    int `json:"watches"`
	Deliveries int `json:"deliveries"`
	// Faults is the number of faults that had an effect, without repairs. It doesn't include NotDone, the
	// planned faults that could not be carried out, NeverReached, the crash points that no node
	// reached, NoEffect, the faults that touched nothing, and those that a measurement Contradicted.
	Faults       int `json:"faults"`
	NotDone      int `json:"not_done"`
	NeverReached int `json:"never_reached"`
	NoEffect     int `json:"no_effect"`
	Contradicted int `json:"contradicted"`
	// Elections is the number of terms in which a sample saw a leader, without the first one. Terms
	// is by how much the term grew; it includes elections between two samples and those without a
	// winner.
	Elections int    `json:"elections"`
	Terms     uint64 `json:"terms"`
	// Chain is the final number of entries.
	Chain uint64 `json:"chain"`
}

// Operation summarises one kind of operation. Latency only covers successful ones.
type Operation struct {
	Kind        history.Kind        `json:"kind"`
	Stream      bool                `json:"stream,omitempty"`
	Consistency history.Consistency `json:"consistency,omitempty"`
	OK          int                 `json:"ok"`
	Unknown     int                 `json:"unknown"`
	Failed      int                 `json:"failed"`
	Latency     Latency             `json:"latency"`
}

// Latency is the distribution of latencies. P50 and P99 have an error of up to one percent.
type Latency struct {
	P50 Seconds `json:"p50"`
	P99 Seconds `json:"p99"`
	Max Seconds `json:"max"`
}

// Code is the number of responses with an error code.
type Code struct {
	Code  string `json:"code"`
	Count int    `json:"count"`
}

// Fault is a fault, from its injection until it was healed.
type Fault struct {
	Interval
	Kind  string   `json:"kind"`
	Text  string   `json:"text"`
	Nodes []string `json:"nodes,omitempty"`
	// Effect is what the lab has measured. It is absent if the fault needs no measurement, like a kill.
	Effect *history.Effect `json:"effect,omitempty"`
	// Mended reports that the fault was healed before the run ended.
	Mended bool `json:"mended"`
	// Acknowledged is the number of successful appends during the fault, and PerSecond their rate.
	// Lowest is the rate in the worst bucket that lies completely within the fault, or null if
	// there is none.
	Acknowledged int      `json:"acknowledged"`
	PerSecond    float64  `json:"per_second"`
	Lowest       *float64 `json:"lowest_per_second"`
	// Longest is the longest time without a successful append that overlaps the fault. It may
	// extend beyond it.
	Longest Seconds `json:"longest_without_a_write"`
}

// Missed is a planned fault that didn't happen.
type Missed struct {
	At     Seconds        `json:"at"`
	Text   string         `json:"text"`
	Why    string         `json:"why"`
	Reason history.Reason `json:"reason"`
}

// The states of a node.
const (
	Leads   = "leads"
	Follows = "follows"
	Silent  = "silent" // running, but not answering
	Down    = "down"   // not running, or paused
)

// State is the state of a node during an interval.
type State struct {
	Interval
	Node  string `json:"node"`
	State string `json:"state"`
	Term  uint64 `json:"term,omitempty"` // of the leader
}

// Cut is an interval with cut or bad links.
type Cut struct {
	Interval
	// Cut maps each node to the nodes that don't receive what it sends. Bad maps it to those that
	// receive it late, out of order or slowly.
	Cut map[string][]string `json:"cut"`
	Bad map[string][]string `json:"bad,omitempty"`
	// Links is the number of cut links, and BadLinks that of bad links, counting each direction.
	Links    int `json:"links"`
	BadLinks int `json:"bad_links,omitempty"`
}

// Series contains the appends over time, by when they ended. Element i is the bucket that starts at
// i times the bucket width. The last bucket may be shorter.
type Series struct {
	Bucket       Seconds `json:"bucket"`
	Acknowledged []int   `json:"acknowledged"`
	Unknown      []int   `json:"unknown"`
	Failed       []int   `json:"failed"`
	// ByNode contains the acknowledged appends by requested node. The key is "" if the client chose
	// the node.
	ByNode map[string][]int `json:"by_node"`
	// P50, P99 and Max are the latencies of acknowledged appends.
	P50 []Seconds `json:"p50"`
	P99 []Seconds `json:"p99"`
	Max []Seconds `json:"max"`
}

// Replica is the final state of a node.
type Replica struct {
	Node string `json:"node"`
	Size uint64 `json:"size"`
	// Applied is the node's raft index in its last sample, or 0.
	Applied  uint64     `json:"applied"`
	Digest   chain.Hash `json:"digest"`
	Root     chain.Hash `json:"root"`
	Verdicts uint64     `json:"verdicts"`
	// Equal reports that digest, head and root are the same as for most nodes.
	Equal    bool     `json:"equal"`
	Problems []string `json:"problems,omitempty"`
}
