// Package oldclients keeps entries with erasable names from the clients that would misread them.
package oldclients

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/gates"
)

// Clients of earlier releases call an envelope with erasable names damaged, and overlook the names beside a request.
// So a node refuses to send them the bytes of such an entry. They can still submit, and read the forms that a node decodes.

// PredatesNames reports whether a User-Agent is that of such a client. Before 4c3aa112, the Go client sent its library's.
func PredatesNames(agent string) bool {
	if !strings.HasPrefix(agent, "exonode-") {
		return strings.HasPrefix(agent, "grpc-go-connect/")
	}
	_, rest, _ := strings.Cut(agent, " rules/")
	number, _, _ := strings.Cut(rest, " ")
	rules, err := strconv.Atoi(number)
	return err == nil && rules < gates.NamesRules
}

// ErrNamesUnknown returns the error for such a client that asks for an entry with erasable names.
func ErrNamesUnknown(seq uint64) error {
	return &api.Error{
		Code:    api.Precondition,
		Message: fmt.Sprintf("this client is too old to read entry %d, whose subject and actor are erasable: upgrade it", seq),
		Hint:    "`exonode status` shows the builds that the members run; a program that decodes entries itself must send its own User-Agent",
	}
}

// CheckNamesKnown returns an error if the response of an RPC has names that its caller can't read.
func CheckNamesKnown(request http.Header, response any) error {
	var entries []*exonodev1.Entry
	switch m := response.(type) {
	case interface{ GetEntries() []*exonodev1.Entry }:
		entries = m.GetEntries()
	case interface{ GetEntry() *exonodev1.Entry }:
		entries = append(entries, m.GetEntry())
	}
	if len(entries) == 0 || !PredatesNames(request.Get("User-Agent")) {
		return nil
	}
	for _, e := range entries {
		record := chain.Record{Envelope: e.GetEnvelope(), Beside: e.GetBeside()}
		if e.GetReadable() == nil && record.HasNames() {
			return ErrNamesUnknown(e.GetSequence())
		}
	}
	return nil
}

// NamelessStream is a stream to a client that predates erasable names.
type NamelessStream struct{ connect.StreamingHandlerConn }

// Send implements connect.StreamingHandlerConn.
func (s NamelessStream) Send(message any) error {
	if err := CheckNamesKnown(s.RequestHeader(), message); err != nil {
		return err
	}
	return s.StreamingHandlerConn.Send(message)
}
