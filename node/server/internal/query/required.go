package query

import (
	"fmt"

	"github.com/exonode/exonode/api"
)

// Required returns an error if a field of a request is empty.
func Required[T comparable](field string, value T, hint string) error {
	if value != *new(T) {
		return nil
	}
	return &api.Error{Code: api.BadField, Field: field, Message: field + " is required", Hint: hint}
}

// RequiredReason is like Required, for the reason of an act.
func RequiredReason(reason string) error {
	return Required("reason", reason, "give the reason for the record")
}

// Beyond returns the error for a field that names an entry or a size that the chain has not reached.
func Beyond(field string, n, size uint64) *api.Error {
	return &api.Error{Code: api.NotFound, Field: field, Message: fmt.Sprintf("%s is %d, but the chain has %d entries", field, n, size)}
}
