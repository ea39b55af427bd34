package main

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"slices"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
)

// alterVerdicts implements `alter OUT IN N…`. It copies an export, changes the effect in the given
// verdicts (counted from 1), and links the following entries anew, so that every hash is valid.
func alterVerdicts(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 3 {
		ts.Fatalf("usage: alter OUT IN N…")
	}
	verdicts := 0
	out, err := relink(ts.MkAbs(args[1]), math.MaxUint64, func(h *chain.Header, _ *chain.Record) {
		if h.Verdict != nil {
			if verdicts++; slices.Contains(args[2:], fmt.Sprint(verdicts)) {
				h.Verdict.Effective[0]++
			}
		}
	})
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), out, 0o600))
}

// relink copies the first entries of an export with changes, and links them anew, so that every
// hash is valid.
func relink(path string, size uint64, change func(*chain.Header, *chain.Record)) ([]byte, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	r, err := export.NewReader(in)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	info := r.Info()
	info.To = min(info.To, size)
	w, err := export.NewWriter(&out, export.Binary, info)
	if err != nil {
		return nil, err
	}
	var previous chain.Hash
	for rec, err := range r.Records(context.Background(), 0, info.To) {
		if err != nil {
			return nil, err
		}
		h, err := chain.DecodeHeader(rec.Header)
		if err != nil {
			return nil, err
		}
		h.Previous = previous
		change(&h, &rec)
		if rec.Header, err = h.MarshalBinary(); err != nil {
			return nil, err
		}
		previous = chain.HeaderHash(rec.Header)
		if err := w.Write(&rec); err != nil {
			return nil, err
		}
	}
	err = w.Close()
	return out.Bytes(), err
}
