package client

import (
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
)

func TestOldNodeAndOthers(t *testing.T) {
	f := chain.Filter{Person: "patient/1", Others: "omit"}
	for version, refused := range map[uint32]bool{0: true, api.SearchVersion: true, api.SearchVersionOthers: false} {
		if err := (Reader{}).checkSearchVersion(&f, version, "n1"); (err != nil) != refused {
			t.Errorf("search version %d: %v", version, err)
		}
	}
}

func TestOldNodeAndSpellings(t *testing.T) {
	for version, want := range map[uint32]bool{api.SearchVersionOthers: true, api.SearchVersionSpellings: false} {
		noted := false
		r := Reader{}.OnDoubts(func(uint64, []string) { noted = true })
		r.noteUncheckedSpellings(&chain.Filter{Person: "Ann Lee"}, version, "n1")
		if noted != want {
			t.Errorf("search version %d: noted is %v", version, noted)
		}
	}
}
