package tokenuse

import (
	"cmp"
	"time"

	"github.com/exonode/exonode/node/upkeep/runout"
)

// unregisteredFor is how long the record keeps a certificate whose registration may still wait for approval.
const unregisteredFor = 90 * 24 * time.Hour

// certificate is the validity of the certificate that was last seen with a key. The chain has only the key.
type certificate struct {
	runout.Period
	Seen int64 `json:"seen"`
}

func compareCertificates(a, b certificate) int {
	return cmp.Or(cmp.Compare(a.Seen, b.Seen), a.Until.Compare(b.Until), a.From.Compare(b.From))
}

// NoteCertificate records the validity of a certificate that a caller has shown or registered.
func (t *Tracker) NoteCertificate(id string, validity runout.Period, now time.Time) {
	seen := certificate{runout.Period{From: validity.From.UTC(), Until: validity.Until.UTC()}, now.UnixNano()}
	old, known := t.Get().Certificates[id]
	// While two certificates with one key are in use, the record changes at most once per second.
	changed := !seen.Until.Equal(old.Until) && seen.Seen-old.Seen >= int64(time.Second)
	if !known || changed {
		t.Add(Record{Certificates: map[string]certificate{id: seen}})
	}
}

// mergeCertificates keeps the certificate that was seen last with each key. exists says whether a token has the key.
func mergeCertificates(a, b map[string]certificate, exists map[string]bool, now time.Time) (merged map[string]certificate) {
	for _, all := range []map[string]certificate{a, b} {
		for id, c := range all {
			abandoned := !exists[id] && now.UnixNano()-c.Seen >= int64(unregisteredFor)
			if abandoned || compareCertificates(c, merged[id]) <= 0 {
				continue
			}
			if merged == nil {
				merged = make(map[string]certificate)
			}
			merged[id] = c
		}
	}
	return merged
}
