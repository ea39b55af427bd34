package forgednames

import (
	"bytes"
	"testing"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/chain/extract"
	"github.com/exonode/exonode/chain/receipt"
)

// TestGoVerifiers runs the table. The packages test/python and test/web run it for the other verifiers.
func TestGoVerifiers(t *testing.T) {
	for _, c := range Cases() {
		err := verify(t, &c)
		if (err == nil) != c.Valid {
			t.Errorf("%s of %s: %v", c.Sort, c.Name, err)
		}
	}
}

func verify(t *testing.T, c *Case) error {
	trust := must(checkpoint.ParsePolicy([]byte(Trust())))
	switch c.Sort {
	case Export:
		_, err := chain.Verify(t.Context(), must(export.NewReader(bytes.NewReader(c.File))), chain.VerifyOptions{})
		return err
	case Extract:
		_, err := extract.Verify(bytes.NewReader(c.File), extract.Options{Trust: trust})
		return err
	}
	r, err := receipt.Parse(c.File)
	if err != nil {
		return err
	}
	p, err := r.Verify(trust)
	if err != nil {
		return err
	}
	named := p.Header.Subject == Subject && p.Header.Actor() == Actor
	if p.NamesUnknown() != c.NamesUnknown || named == c.NamesUnknown {
		t.Errorf("the receipt of %s proves %+v", c.Name, p.Header)
	}
	return nil
}

// TestWithheldNames checks that an extract shows no names that it can't prove.
func TestWithheldNames(t *testing.T) {
	l := newLog()
	l.add(l.event(Actor), nil)
	l.request(l.event(Actor), nil)
	var out bytes.Buffer
	w := must(extract.NewWriter(&out, extract.Info{Chain: chainID}, nil))
	for i := range l.records {
		check(w.Add(&l.records[i], extract.Marks{Withheld: true}))
	}
	if bytes.Contains(out.Bytes(), []byte(Subject)) || bytes.Contains(out.Bytes(), []byte(chain.ActorExtension)) {
		t.Error(out.String())
	}
}
