package bench

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math/rand/v2"

	"github.com/exonode/exonode/chain"
)

// typicalPayload is the value of Config.Payload for which Grow submits typical events.
const typicalPayload = 256

// growEvents makes the events of Grow.
type growEvents struct {
	source *rand.ChaCha8
	*rand.Rand
}

func newGrowEvents(seed uint64) growEvents {
	var key [32]byte
	binary.BigEndian.PutUint64(key[:], seed)
	source := rand.NewChaCha8(key)
	return growEvents{source, rand.New(source)}
}

// next returns event n for a value of Config.Payload.
func (e growEvents) next(n uint64, payload int) chain.Event {
	if payload == typicalPayload {
		return e.typical()
	}
	return e.random(n, payload)
}

func (e growEvents) pick(words ...string) string { return words[e.IntN(len(words))] }

// typical returns a line of a web application's audit log, with a random UUID and a payload of about 240 bytes.
func (e growEvents) typical() chain.Event {
	resources := []string{"orders", "invoices", "secrets", "users", "reports"}
	return chain.Event{
		ID:      fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", e.Uint32(), e.IntN(1<<16), e.IntN(1<<16), e.IntN(1<<16), e.Uint64()>>16),
		Kind:    "app.request",
		Subject: fmt.Sprint(e.pick(resources...), "/", e.IntN(100_000)),
		Payload: fmt.Appendf(nil, `{"user":"user%d@example.org","verb":%q,"resource":%q,"ip":"192.0.2.%d","status":%s,`+
			`"agent":"shop-frontend/4.12 (linux; amd64)","region":%q,"duration_ms":%d,"request":"%016x","note":"completed without incident"}`,
			e.IntN(400), e.pick("get", "list", "update", "delete", "create"), e.pick(resources...), e.IntN(255),
			e.pick("200", "200", "200", "201", "403", "404"), e.pick("eu-west", "us-east"), e.IntN(900), e.Uint64()),
	}
}

// random returns event n with a payload of a size. The payload is mostly random, so compression gains little.
func (e growEvents) random(n uint64, size int) chain.Event {
	const before, after = `{"hash":"`, `","size":10,"content_type":"text/plain"}`
	random := make([]byte, size)
	_, _ = e.source.Read(random) // it never fails
	data := base64.RawURLEncoding.AppendEncode([]byte(before), random)
	return chain.Event{ID: fmt.Sprint(n), Kind: "artifact.store", Payload: append(data[:size-len(after)], after...)}
}
