package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/chain/export"
)

// This file handles the files of a series without reading all of them.

// skimmed is a file, and the description of its first section.
type skimmed struct {
	File
	export.Info
}

// skim reads the start of each file. It returns the files in the order of their entries.
func skim(ctx context.Context, files []File) ([]skimmed, error) {
	all := make([]skimmed, len(files))
	for i, f := range files {
		p := pass{begin: func(info export.Info) error {
			all[i].Info = info
			return errEnough
		}}
		all[i].File = f
		if err := p.run(ctx, files[i:i+1]); err != nil && !errors.Is(err, errEnough) {
			return nil, err
		}
	}
	slices.SortStableFunc(all, func(a, b skimmed) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	return all, nil
}

// Sort puts files in the order of their entries, whatever their names.
func Sort(ctx context.Context, files []File) error {
	all, err := skim(ctx, files)
	for i := range all {
		files[i] = all[i].File
	}
	return err
}

// ScanEnd returns the point at which a series of one or more files continues. It reads the newest file, and only the
// start of the others. That reveals a missing file, but not damage further in. It passes each record that it reads to
// each, as Scan does.
func ScanEnd(ctx context.Context, files []File, each func(*chain.Record)) (chain.Start, error) {
	all, err := skim(ctx, files)
	if err != nil {
		return chain.Start{}, err
	}
	if first := all[0]; first.From > 0 {
		return chain.Start{}, fmt.Errorf("%s: %w: entries 0 to %d are missing before this one", first.Name, ErrSeries, first.From-1)
	}
	for i, next := range all[1:] {
		if all[i].To == next.From && all[i].ChainID == next.ChainID {
			continue
		}
		// The entries in between may be in further sections.
		if _, err := Scan(ctx, []File{all[i].File, next.File}, each); err != nil {
			return chain.Start{}, err
		}
	}
	s, err := Scan(ctx, []File{all[len(all)-1].File}, each)
	if err != nil {
		return chain.Start{}, err
	}
	return s.End, nil
}
