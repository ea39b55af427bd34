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
