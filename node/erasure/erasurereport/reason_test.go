//level:full

package erasurereport

import (
	"testing"

	"github.com/exonode/exonode/chain"
)

func TestReasonRepeats(t *testing.T) {
	entry := &chain.Entry{
		Header: chain.Header{Subject: "patient/71", ErasableNames: true},
		Envelope: &chain.Envelope{Payload: []byte(`{"patient_name":"Ottilie Ravenscroft","visits":[{"givenName":"Will"}],"user_name":"admin",
			"hostname":"Ticket","note":"brought in by ZOË MÜLLER; passport checked","to":"o.r@example.org","name":"blood test"}`)},
	}
	for reason, want := range map[string]bool{
		"Saw the passport of Ottilie Ravenscroft": true,
		"saw the passport of ottilie ravenscroft": true,
		"RAVENSCROFT, O. has asked":               true,
		"Ms Ravenscroft's passport":               true,
		"Will has asked":                          true,
		"confirmed by Müller, Zoë":                true,
		"wrote to O.R@example.org.":               true,
		"for patient/71":                          true,

		"":                                     false,
		"DSR-71":                               false,
		"for patient/710":                      false,
		"Ticket 7: passport checked":           false,
		"Checked with Legal; admin will do it": false,
		"Test data":                            false,
		"Patient has asked":                    false,
	} {
		if got := NewReason(reason).Repeats(entry); got != want {
			t.Errorf("%q: got %t", reason, got)
		}
	}
}

func TestReasonsAsPeopleWriteThem(t *testing.T) {
	for _, c := range []struct {
		payload, reason string
		want            bool
	}{
		{`{"patient":"Zoë Müller"}`, "Zoe Mueller has asked", true},
		{`{"patient":"Zoë Müller"}`, "müller, zoë", true},
		{`{"seen":["Berg, Anna"]}`, "anna berg's letter", true},
		{`{"owner":"Anna van der Berg"}`, "for Anna van der Berg", true},
		{`{"last_name":"okonkwo"}`, "Mr Okonkwo's letter", true},
		{`{"patient_name":"Siobhán O'Brien"}`, "o’brien called", true},
		{`{"patient_name":"Per Lund"}`, "for Per Lund", true},

		{`{"name":"Support Ticket"}`, "Ticket 4711", false},
		{`{"name":"Erasure Request"}`, "Erasure request verified", false},
		{`{"name":"Approved"}`, "Approved", false},
		{`{"name":"GDPR Consent"}`, "GDPR request, ticket 4711", false},
		{`{"name":"DSR-7"}`, "DSR-7", false},
		{`{"basis":"GDPR Art. 6"}`, "GDPR Art. 17", false},
		{`{"team":"Customer Support"}`, "Confirmed by Customer Support", false},
		{`{"last_name":"Grant"}`, "Granted", false},
		{`{"last_name":"Quest"}`, "Request is valid", false},
		{`{"patient_name":"Per Lund"}`, "Per ticket 4711", false},
		{`{"patient_name":"Will May"}`, "we will do it today", false},
	} {
		entry := &chain.Entry{Envelope: &chain.Envelope{Payload: []byte(c.payload)}}
		if got := NewReason(c.reason).Repeats(entry); got != c.want {
			t.Errorf("%q about %s: got %t", c.reason, c.payload, got)
		}
	}
}

func TestReasonHasSearched(t *testing.T) {
	selection := map[string]string{"person": "Hugo Grant\npatient/4217", "where": `data.state == "approved"`}
	for reason, want := range map[string]bool{"for mr grant": true, "patient 4217": true, "Request granted": false, "approved": false} {
		if got := NewReason(reason).HasSearched(selection); got != want {
			t.Errorf("%q: got %t", reason, got)
		}
	}
}
