package node

import (
	"fmt"
	"strings"
)

// oldAdmission returns the request that a failed join waits for, or 0. Members up to release a88cfd9c don't serve
// methodAdmission, and name the request only in their error's text.
func oldAdmission(err error) (request uint64) {
	_, rest, _ := strings.Cut(err.Error(), "its admission requires approval: request ")
	_, _ = fmt.Sscanf(rest, "%d", &request) // other errors leave it at 0
	return request
}
