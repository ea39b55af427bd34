package bench

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"

	"github.com/exonode/exonode/chain"
)

// workspace gets the events of all cells that aren't mixed.
const workspace = "bench"

// kind is a kind of event, with the members of its payloads.
type kind struct {
	name string
	// required appends the members that the kind's schema requires, except for text.
	required func(w *payloadWriter)
	// text is the last member. It brings the payload to its size.
	text string
}

// The kinds of a benchmark. All are built in and have a schema, so the cluster validates their payloads.
var (
	gatedKind = kind{"agent.spawn", func(w *payloadWriter) {
		w.process()
		w.number(`"parent_pid":`, 1+w.IntN(999), ",")
	}, "program"}
	plainKind = kind{"agent.exit", func(w *payloadWriter) {
		w.process()
		w.number(`"exit_code":`, w.IntN(3), ",")
	}, "note"}
	// mixedKinds has four kinds with one of three gates, and four without a gate.
	mixedKinds = []kind{
		gatedKind,
		{"agent.resume", (*payloadWriter).process, "note"},
		{"shell.exec", func(w *payloadWriter) {
			w.number(`"exit_code":`, w.IntN(3), ",")
			w.number(`"execution_time_ms":`, w.IntN(9000), ",")
		}, "command"},
		{"cron.execute", func(w *payloadWriter) {
			w.number(`"job_id":"`, w.IntN(99), `","job_name":"sync",`)
			w.number(`"fire_count":`, w.IntN(999), ",")
			w.number(`"scheduled_at":`, w.IntN(86_400), ",")
		}, "result"},
		plainKind,
		{"session.create", func(*payloadWriter) {}, "key"},
		{"workspace.load", func(*payloadWriter) {}, "name"},
		{"wasm.fs.write", func(w *payloadWriter) { w.number(`"tool":"export","bytes":`, w.IntN(1<<20), ",") }, "path"},
	}
)

var (
	resources = []string{"orders", "invoices", "secrets", "users", "reports"}
	words     = []string{"completed", "without", "incident", "after", "retry", "cached", "nightly", "export", "customer", "report",
		"invoice", "worker", "queue", "primary", "replica", "sync"}

	mixedWorkspaces = numbered(100, func(i int) string { return fmt.Sprint(workspace, "-", i) })
	// actors has the extensions that name each actor. Events share them.
	actors = numbered(400, func(i int) []chain.Extension {
		return []chain.Extension{{Name: chain.ActorExtension, Value: fmt.Sprintf("user%d@example.org", i)}}
	})
)

// numbered returns a function that makes a list when it is first needed, since every command links this package.
func numbered[T any](n int, item func(int) T) func() []T {
	return sync.OnceValue(func() []T {
		list := make([]T, n)
		for i := range list {
			list[i] = item(i)
		}
		return list
	})
}

// events makes the events of one writer. They are typical of an audit log: each has a random UUID, a subject, an actor
// and a varied payload. This avoids package fmt, since the clients share the processor with the nodes.
type events struct {
	random *rand.Rand
	cell   Cell
	source string
	size   int
}

// newEvents returns the events that a seed stands for, with payloads of a size.
func newEvents(c Cell, source string, size int, seed string) *events {
	return &events{rand.New(rand.NewChaCha8(sha256.Sum256([]byte(seed)))), c, source, size}
}

func (g *events) next() chain.Event {
	e := chain.Event{Workspace: workspace, Source: g.source, ID: g.uuid(), Extensions: pick(g.random, actors())}
	k := plainKind
	switch {
	case g.cell.Mixed:
		k = pick(g.random, mixedKinds)
		e.Workspace = pick(g.random, mixedWorkspaces())
	case g.cell.Gated:
		k = gatedKind
	}
	e.Kind = k.name
	e.Subject = pick(g.random, resources) + "/" + strconv.Itoa(g.random.IntN(100_000))
	e.Payload = g.payload(k)
	return e
}

func pick[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }

func (g *events) uuid() string {
	id := appendHex(make([]byte, 0, 36), g.random, 4)
	for _, n := range [...]int{2, 2, 2, 6} {
		id = appendHex(append(id, '-'), g.random, n)
	}
	return string(id)
}

// appendHex appends up to eight random bytes in hexadecimal.
func appendHex(b []byte, r *rand.Rand, n int) []byte {
	var random [8]byte
	bits := r.Uint64()
	for i := range random {
		random[i] = byte(bits >> (8 * i))
	}
	return hex.AppendEncode(b, random[:n])
}

// detailBytes is the most that payloadWriter.details appends.
const detailBytes = 140

// payload returns a JSON object of exactly the wanted size.
func (g *events) payload(k kind) []byte {
	w := payloadWriter{g.random, make([]byte, 0, g.size+16)}
	w.text("{")
	k.required(&w)
	if len(w.b)+detailBytes+len(k.text)+len(`"":""}`) <= g.size {
		w.details()
	}
	w.text(`"`, k.text, `":"`)
	end := g.size - len(`"}`)
	for len(w.b) < end {
		w.text(pick(g.random, words), " ")
	}
	return append(w.b[:end], `"}`...)
}

// payloadWriter appends the members of a payload. Each ends with a comma.
type payloadWriter struct {
	*rand.Rand
	b []byte
}

func (w *payloadWriter) text(pieces ...string) {
	for _, piece := range pieces {
		w.b = append(w.b, piece...)
	}
}

func (w *payloadWriter) number(before string, n int, after string) {
	w.text(before)
	w.b = strconv.AppendInt(w.b, int64(n), 10)
	w.text(after)
}

func (w *payloadWriter) process() {
	w.number(`"agent_id":"agent-`, w.IntN(400), `",`)
	w.number(`"pid":`, 1000+w.IntN(60_000), ",")
}

// details appends what a web application records about a request.
func (w *payloadWriter) details() {
	w.text(`"verb":"`, pick(w.Rand, []string{"get", "list", "update", "delete", "create"}), `",`)
	w.text(`"resource":"`, pick(w.Rand, resources), `",`)
	w.number(`"ip":"192.0.2.`, w.IntN(255), `",`)
	w.number(`"status":`, pick(w.Rand, []int{200, 200, 200, 201, 403, 404}), ",")
	w.text(`"region":"`, pick(w.Rand, []string{"eu-west", "us-east"}), `",`)
	w.number(`"duration_ms":`, w.IntN(900), ",")
	w.text(`"request":"`)
	w.b = appendHex(w.b, w.Rand, 8)
	w.text(`",`)
}
