package server

import "github.com/exonode/exonode/api"

// required returns an error if a field of a request is empty.
func required[T comparable](field string, value T, hint string) error {
	if value != *new(T) {
		return nil
	}
	return &api.Error{Code: api.BadField, Field: field, Message: field + " is required", Hint: hint}
}

// requiredReason is required for the reason of an act.
func requiredReason(reason string) error {
	return required("reason", reason, "give the reason for the record")
}
