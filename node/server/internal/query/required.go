package query

import "github.com/exonode/exonode/api"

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
