package api

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/exonode/exonode/chain"
)

// HistoryHeader names the node's History, as CHAIN/EPOCH, in responses to events, permits and outcomes. A relay
// doesn't send it, nor does a node that is still joining its cluster.
const HistoryHeader = "Exonode-History"

// History is one epoch of one chain. All members of a cluster have the same one, until a restore or a recovery begins
// another. An event that one history has acknowledged may be missing from another. The zero value means unknown.
type History struct {
	Chain chain.ID `json:"chain"`
	Epoch uint64   `json:"epoch"`
}

// String returns a description for people.
func (h History) String() string { return fmt.Sprintf("epoch %d of chain %v", h.Epoch, h.Chain) }

// Header returns the value of HistoryHeader.
func (h History) Header() string { return h.Chain.String() + "/" + strconv.FormatUint(h.Epoch, 10) }

// HistoryFromHeader returns the History in a value of HistoryHeader, or the zero value if it has none.
func HistoryFromHeader(value string) History {
	id, number, _ := strings.Cut(value, "/")
	epoch, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return History{}
	}
	h := History{Epoch: epoch}
	if err := h.Chain.UnmarshalText([]byte(id)); err != nil {
		return History{}
	}
	return h
}
