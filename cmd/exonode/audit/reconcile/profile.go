package reconcile

import (
	"cmp"
	"fmt"
	"io"
	"path"
	"slices"

	"golang.org/x/tools/cover"

	"github.com/exonode/exonode/cmd/exonode/audit/gocode"
)

// Profile says how often each block of code ran.
type Profile struct {
	files map[string][]cover.ProfileBlock // sorted by their start
}

// place is a position in a file.
type place struct{ line, column int }

func comparePlaces(a, b place) int { return cmp.Or(a.line-b.line, a.column-b.column) }

// ReadProfile reads a coverage profile in text form. Blocks that occur several times are added up.
func ReadProfile(r io.Reader) (*Profile, error) {
	files, err := cover.ParseProfilesFromReader(r)
	if err != nil {
		return nil, fmt.Errorf("read the coverage profile: %w", err)
	}
	p := &Profile{files: map[string][]cover.ProfileBlock{}}
	for _, f := range files {
		p.files[f.FileName] = f.Blocks
	}
	return p, nil
}

// at returns how often the code at a place ran. It returns false if the profile doesn't say.
func (p *Profile) at(file string, at place) (int, bool) {
	blocks := p.files[file]
	i, exact := slices.BinarySearchFunc(blocks, at, func(b cover.ProfileBlock, at place) int {
		return comparePlaces(place{b.StartLine, b.StartCol}, at)
	})
	if !exact {
		i-- // the last block that begins before it
	}
	// A statement that contains a function's body goes on after that body without a block of its own, so
	// the block may end before the place.
	if i < 0 {
		return 0, false
	}
	for k := i; k >= 0 && k > i-50; k-- {
		if comparePlaces(at, place{blocks[k].EndLine, blocks[k].EndCol}) < 0 {
			return blocks[k].Count, true
		}
	}
	return blocks[i].Count, true
}

// Ran returns how often the code at a position ran. It returns false if the profile doesn't say.
func (p *Profile) Ran(pos gocode.Position) (int, bool) {
	return p.at(fileName(pos), place{pos.Line, pos.Column})
}

// fileName returns a file's name in profiles.
func fileName(pos gocode.Position) string { return pos.Package + "/" + path.Base(pos.File) }
