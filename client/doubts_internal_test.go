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
