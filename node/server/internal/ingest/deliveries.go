package ingest

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"

	"github.com/exonode/exonode/api/intake"
)

// Equal records in two deliveries can be two events. So the ID of a record that has none of its own also depends on its
// delivery. docs/decisions/0042-repeats.md has the reasons.

// deliveryHeaders have an ID that a sender keeps when it retries. X-Request-Id doesn't belong here, since proxies set it per
// attempt. Neither does X-Webhook-Id, with which some senders name the subscription.
var deliveryHeaders = []string{
	"Webhook-Id",
	"Svix-Id",
	"Idempotency-Key",
	"X-Idempotency-Key",
	"X-GitHub-Delivery",
	"X-Shopify-Webhook-Id",
	"Shopify-Webhook-Id",
	"X-Atlassian-Webhook-Identifier",
	"I-Twilio-Idempotency-Token",
}

// Signed is what a delivery's signature covers besides the body. Each field may be empty.
type Signed struct {
	ID, Time string
}

// delivery is what tells a hook's request from another one with equal records.
type delivery struct {
	// id derives from the sender's ID for the delivery. It is "" if there is none that can be trusted.
	id string
	// attempt differs between requests, except for the replay of a signed one.
	attempt string
	// readable is set if a record can be read.
	readable bool
}

// identify returns the identity of a delivery. signed is nil if the hook has no signature.
func identify(h http.Header, signed *Signed, items []*intake.Item) delivery {
	readable := slices.ContainsFunc(items, func(it *intake.Item) bool { return it.Err == nil })
	if signed != nil { // anyone who has captured the request can change its other headers
		return delivery{id: withRecords(signed.ID, items), attempt: signed.Time, readable: readable}
	}
	id := ""
	for _, name := range deliveryHeaders { // all of them, since one may be the same in every delivery
		if value := h.Get(name); value != "" {
			id += fmt.Sprintf("%s %q ", name, value)
		}
	}
	return delivery{id: withRecords(id, items), attempt: rand.Text(), readable: readable}
}

// withRecords adds a hash of a delivery's records to its ID, so that an ID that is reused for other records names another
// delivery. The hash leaves out the body's wrapper, which may count the attempts.
func withRecords(id string, items []*intake.Item) string {
	if id == "" {
		return ""
	}
	hash := sha256.New()
	fmt.Fprintf(hash, "%q", id)
	for _, it := range items {
		record := it.Event.Payload
		if it.Err != nil {
			record = it.Raw
		}
		fmt.Fprintf(hash, " %d ", len(record))
		hash.Write(record)
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

// scope returns the text that tells a record's events from those of equal records in other deliveries. It returns "" if equal
// records are the same event.
func (d delivery) scope(from *intake.Source, it *intake.Item, unreadable bool) string {
	// The senders of built-in mappings put an ID or a time into each record, even into one that we can't read.
	recognisable := mapsIDs(from) && (d.readable || from.Mapping.File().Builtin != "")
	switch {
	case recognisable && (unreadable || from.PlacedID(it)):
		return d.id
	case recognisable:
		return ""
	case d.id != "":
		return d.id
	}
	return d.attempt
}
