//go:build linux && netns

package netns_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/exonode/exonode/test/kit/level"
)

// linkFault is a row of the table: commands of exonode chaos, and what they must cause.
type linkFault struct {
	name string
	// commands name the leader L, and its followers A, B, C and D.
	commands []string
	// commit lists the nodes that acknowledge an event. A "?" follows a node for which that is a matter of chance.
	commit string
	leader leadership
	// measure, if not nil, runs after the commands.
	measure func(context.Context, *observer) []figure
}

// everyNode is linkFault.commit for all founders.
const everyNode = "LABCD"

var linkFaults = []linkFault{
	{"isolate-leader", []string{"isolate L"}, "ABCD", newLeader, nil},
	{"isolate-follower", []string{"isolate A"}, "LBCD", sameLeader, nil},
	{"leader-in-minority", []string{"partition L,A B,C,D"}, "BCD", newLeader, nil},
	{"leader-in-majority", []string{"partition L,A,B C,D"}, "LAB", sameLeader, nil},
	{"every-node-alone", []string{"partition L A B C D"}, "", noLeader, nil},
	{"bridge", []string{"partition L A"}, "LBCD", sameLeader, nil},
	{"oneway-to-leader", []string{"oneway A,B,C,D L"}, "ABCD", newLeader, nil},
	{"oneway-from-leader", []string{"oneway L all"}, "ABCD", newLeader, nil},
	{"oneway-to-follower", []string{"oneway L A"}, "LBCD", sameLeader, nil},
	{"cut-outlasts-restart", []string{"isolate A", "kill A", "start A"}, "LBCD", sameLeader, nil},
	{"drop-all", []string{"drop L 100%"}, "ABCD", newLeader, nil},
	{"drop-some", []string{"drop A 30%"}, "LA?BCD", sameLeader, lossyForwarding},

	// A commit crosses two links, or four if a follower forwards the event.
	{"slow", []string{"slow L 100ms"}, everyNode, sameLeader, addedLatency(200, 400)},
	{"delays-add-up", []string{"slow L 40ms", "slow L A,B,C,D 60ms"}, everyNode, sameLeader, addedLatency(200, 400)},

	{"throttle-forwarding", []string{"throttle L A 400000"}, everyNode, sameLeader, uploadRate("A", 400)},
	{"throttle-replication", []string{"throttle L A 400000"}, everyNode, sameLeader, replicationRate("A", 400)},
	{"throttle-catch-up", nil, everyNode, sameLeader, catchUpRate(400)},
	{"heal-with-backlog", []string{"throttle L A 4096"}, "LA?BCD", sameLeader, leaveBacklog},

	{"app-partition", []string{"partition app L"}, "ABCD", sameLeader, nil},
	{"app-oneway", []string{"oneway L app", "oneway app A"}, "BCD", sameLeader, nil},
	{"app-slow", []string{"slow app L 100ms"}, everyNode, sameLeader, addedLatency(200, 0)},
	{"app-throttle", []string{"throttle app L 400000"}, everyNode, sameLeader, uploadRate("L", 400)},
	{"app-drop", []string{"drop app L 30%"}, "L?ABCD", sameLeader, lossyRequests},
}

// TestLabAgainstNftables plays each link fault twice: in the chaos lab, and in network namespaces. Both must
// have the outcome that the table states, so they also agree with each other.
func TestLabAgainstNftables(t *testing.T) {
	level.Nightly(t, "lab-nftables")
	for _, tool := range []string{"nft", "tc"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Fatalf("install nftables and iproute2: %v", err)
		}
	}
	congestion, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	must(t, err)
	t.Logf("In the namespaces, nftables cuts links and drops packets, and tc limits rates. "+
		"The test itself delays packets, between TUN devices. TCP uses %s.", strings.TrimSpace(string(congestion)))

	var summary strings.Builder
	table := tabwriter.NewWriter(&summary, 0, 0, 2, ' ', 0)
	for _, f := range linkFaults {
		t.Run(f.name, func(t *testing.T) {
			inLab := "no result"
			inKernel := "no result"
			var wg sync.WaitGroup
			wg.Go(func() { t.Run("lab", func(t *testing.T) { f.play(t, newLabTestbed, &inLab) }) })
			wg.Go(func() { t.Run("nftables", func(t *testing.T) { f.play(t, newKernelTestbed, &inKernel) }) })
			wg.Wait()
			fmt.Fprintf(table, "%s\tlab\t%s\n\tnftables\t%s\n", f.name, inLab, inKernel)
		})
	}
	must(t, table.Flush())
	t.Logf("results:\n%s", &summary)
}

// play plays the fault on a new cluster. It describes the outcome in result, even if the cluster doesn't recover.
func (f linkFault) play(t *testing.T, newTestbed func(context.Context, *testing.T) testbed, result *string) {
	ctx := bounded(t, time.Minute)
	o := newObserver(ctx, t, newTestbed(ctx, t))
	o.do(ctx, f.commands...)
	var figures []figure
	if f.measure != nil {
		figures = f.measure(ctx, o)
	}
	commit, _ := o.committers(ctx, commitWindow)
	leader := o.leadership(ctx)

	if !regexp.MustCompile("^" + f.commit + "$").MatchString(commit) {
		t.Errorf("the nodes %q commit, want %q", commit, f.commit)
	}
	if leader != f.leader {
		t.Errorf("the cluster has the outcome %q, want %q", leader, f.leader)
	}
	*result = fmt.Sprintf("%q commit, %s", commit, leader)
	for _, fig := range figures {
		if fig.value < fig.least || fig.value > fig.most {
			t.Errorf("%v, want %.0f to %.0f", fig, fig.least, fig.most)
		}
		*result += ", " + fig.String()
	}
	*result += fmt.Sprintf(", recovered in %.1f s", o.heal(ctx).Seconds())
}

// figure is a measurement, and the range in which it must be.
type figure struct {
	format             string
	value, least, most float64
}

func (f figure) String() string { return fmt.Sprintf(f.format, f.value) }

// withinAFifth returns a figure that may differ from the stated one by a fifth.
func withinAFifth(format string, value, stated float64) figure {
	return figure{format, value, stated * 0.8, stated * 1.2}
}

func kilobytesPerSecond(bytes int, since time.Time) float64 {
	return float64(bytes) / 1000 / time.Since(since).Seconds()
}

// addedLatency measures how many milliseconds longer a commit takes than before the fault, at the leader and at
// a follower. If forwarded is 0, it leaves out the follower.
func addedLatency(atLeader, forwarded float64) func(context.Context, *observer) []figure {
	return func(ctx context.Context, o *observer) []figure {
		added := func(role string) float64 { return (o.latency(ctx, role) - o.healthy[role]).Seconds() * 1000 }
		figures := []figure{withinAFifth("+%.0f ms at the leader", added("L"), atLeader)}
		if forwarded != 0 {
			figures = append(figures, withinAFifth("+%.0f ms forwarded", added("A"), forwarded))
		}
		return figures
	}
}

// A measurement of a rate transfers bulkEvents events of bulkSize bytes.
const (
	bulkEvents = 96
	bulkSize   = 25_000
)

// uploadRate measures the kilobytes per second that a node commits for eight connections together.
func uploadRate(role string, stated float64) func(context.Context, *observer) []figure {
	return func(ctx context.Context, o *observer) []figure {
		began := time.Now()
		o.upload(ctx, role, 8, bulkEvents/8, bulkSize)
		return []figure{withinAFifth("%.0f kB/s", kilobytesPerSecond(bulkEvents*bulkSize, began), stated)}
	}
}

// replicationRate measures the kilobytes per second at which a follower that lags receives Raft's log.
func replicationRate(role string, stated float64) func(context.Context, *observer) []figure {
	return func(ctx context.Context, o *observer) []figure {
		began := time.Now()
		sequences := o.upload(ctx, "L", 1, bulkEvents, bulkSize)
		o.awaitEntry(ctx, role, slices.Max(sequences))
		return []figure{withinAFifth("%.0f kB/s", kilobytesPerSecond(bulkEvents*bulkSize, began), stated)}
	}
}

// catchUpRate throttles all links, and then adds a node. It measures the kilobytes per second at which that node
// fetches the chain. Those bytes are answers on connections that the new node has opened.
func catchUpRate(stated float64) func(context.Context, *observer) []figure {
	return func(ctx context.Context, o *observer) []figure {
		last := slices.Max(o.upload(ctx, "L", 1, bulkEvents, bulkSize))
		for _, role := range roles {
			o.awaitEntry(ctx, role, last)
		}
		o.do(ctx, fmt.Sprintf("throttle all %.0f", stated*1000))
		must(o.t, o.bed.join(ctx))
		var began time.Time
		eventually(ctx, o.t, joiner+" fetches the chain", func(ctx context.Context) error {
			s, err := o.status(ctx, joiner)
			if err != nil {
				return err
			}
			if s.CatchUp == nil && s.Head.Size <= last && began.IsZero() {
				return errors.New("it has not begun")
			}
			if began.IsZero() {
				began = time.Now()
			}
			if s.CatchUp != nil && s.CatchUp.Have <= last {
				return fmt.Errorf("it has %d entries", s.CatchUp.Have)
			}
			return nil
		})
		return []figure{withinAFifth("%.0f kB/s", kilobytesPerSecond(bulkEvents*bulkSize, began), stated)}
	}
}

// leaveBacklog commits an event that needs minutes on a narrow link. After the heal, it must arrive at once.
func leaveBacklog(ctx context.Context, o *observer) []figure {
	o.upload(ctx, "L", 1, 1, 800_000)
	return nil
}

// lossyLimit is the time limit, in milliseconds, of a commit over a link that loses 30% of its packets. With Linux's
// TCP, most small events take under two seconds, and most events of 200 kB take over ten.
const lossyLimit = 5000

// lossyTime measures the median time of a commit over such a link, in milliseconds.
func lossyTime(ctx context.Context, o *observer, role string, size int) float64 {
	return o.medianTime(ctx, role, size, lossyLimit*time.Millisecond).Seconds() * 1000
}

// lossyForwarding expects that a follower with lossy links takes seconds to forward large events.
func lossyForwarding(ctx context.Context, o *observer) []figure {
	return []figure{{"%.0f ms for 200 kB", lossyTime(ctx, o, "A", 200_000), lossyLimit / 2, lossyLimit}}
}

// lossyRequests expects that the application's small events still arrive, and that large ones take seconds.
func lossyRequests(ctx context.Context, o *observer) []figure {
	return []figure{
		{"%.0f ms for 300 bytes", lossyTime(ctx, o, "L", 300), 0, lossyLimit * 0.9},
		{"%.0f ms for 200 kB", lossyTime(ctx, o, "L", 200_000), lossyLimit / 2, lossyLimit},
	}
}
