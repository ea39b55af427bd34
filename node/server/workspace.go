package server

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/server/internal/query"
)

// workspaceHeader is the header with the workspace for events that don't name one. The query
// parameter "workspace" has the same purpose.
const workspaceHeader = "X-Exonode-Workspace"

// defaultWorkspace returns the workspace for a request's events that don't name one, or "". It refuses other query parameters.
func defaultWorkspace(r *http.Request) (string, error) {
	q := query.FromRequest(r)
	inQuery := q.NonEmpty("workspace")
	inHeader, err := workspaceOfHeader(r.Header)
	return cmp.Or(inQuery, inHeader), cmp.Or(q.Done(), err)
}

// workspaceOfHeader returns the value of workspaceHeader, or "" if that is absent.
func workspaceOfHeader(h http.Header) (string, error) {
	values := h.Values(workspaceHeader)
	if len(values) == 0 {
		return "", nil
	}
	return values[0], checkWorkspaceGiven(workspaceHeader, values[0])
}

// workspaceOfMember returns the value of the member workspace of a JSON object. It refuses null like an empty text.
func workspaceOfMember(value json.RawMessage) (string, error) {
	var workspace string
	if err := json.Unmarshal(value, &workspace); err != nil {
		return "", &api.Error{Code: api.BadField, Field: "workspace", Message: "workspace must be a string"}
	}
	return workspace, checkWorkspaceGiven("workspace", workspace)
}

// checkWorkspaceGiven refuses a workspace that is present, but blank. A customer's event would otherwise land in the
// default workspace.
func checkWorkspaceGiven(field, workspace string) error {
	if strings.TrimSpace(workspace) != "" {
		return nil
	}
	return &api.Error{Code: api.BadField, Field: field, Message: field + " is empty", Hint: "give it a value, or omit it"}
}
