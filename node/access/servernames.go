package access

import (
	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/node/nodeapi"
)

// Other programs may implement server.Access, so its methods keep their names. Only the server calls these two.

// Refused implements server.Access with RecordUnauthorized.
func (a *Access) Refused(caller nodeapi.Caller, remote string, err error) error {
	return a.RecordUnauthorized(caller, remote, err)
}

// Rejected implements server.Access with RecordDroppedLogs.
func (a *Access) Rejected(caller nodeapi.Caller, protocol string, code api.Code, count int) {
	a.RecordDroppedLogs(caller, protocol, code, count)
}
