package server_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/exonode/exonode/gates/operations"
	"github.com/exonode/exonode/node/server"
)

// onlyRead has the procedures, and the routes with a method other than GET, that change nothing.
var onlyRead = strings.Split(`/
/exonode.v1.AccessService/ListPrincipals
/exonode.v1.AccessService/WhoAmI
/exonode.v1.CatalogService/ListKinds
/exonode.v1.ClusterService/Members
/exonode.v1.ClusterService/Status
/exonode.v1.GovernanceService/DescribeRequest
/exonode.v1.GovernanceService/GetRequest
/exonode.v1.GovernanceService/GetRequested
/exonode.v1.GovernanceService/ListPermits
/exonode.v1.GovernanceService/ListRequests
/exonode.v1.GovernanceService/ListReviews
/exonode.v1.LedgerService/Get
/exonode.v1.LedgerService/GetCheckpoint
/exonode.v1.LedgerService/GetConsistencyProof
/exonode.v1.LedgerService/GetInclusionProof
/exonode.v1.LedgerService/GetTrustPolicy
/exonode.v1.LedgerService/Head
/exonode.v1.LedgerService/List
/exonode.v1.LedgerService/Lookup
/exonode.v1.LedgerService/Watch
/exonode.v1.PolicyService/GetPolicy
/exonode.v1.RedactionService/GetPurge
/exonode.v1.RedactionService/ListHolds
/exonode.v1.SignInService/ListProviders
/grpc.reflection.v1.ServerReflection/ServerReflectionInfo
/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo
OPTIONS /v1/events
POST /v1/deletion-preview
POST /v1/erasure-preview
POST /v1/extract
POST /v1/health
POST /v1/policy/check
POST /v1/policy/retain
POST /v1/policy/try`, "\n")

// TestEveryChangeHasARow compares the routes with the table of operations. TestAccessMatrix checks that needs has every route.
func TestEveryChangeHasARow(t *testing.T) {
	var listed []string
	for _, o := range operations.All() {
		listed = append(listed, o.Routes...)
	}
	for _, route := range server.Needed() {
		reads := strings.HasPrefix(route, "GET ") || slices.Contains(onlyRead, route)
		if reads == slices.Contains(listed, route) {
			t.Errorf("%s must be either in gates/operations/table.go, or in onlyRead if it changes nothing", route)
		}
	}
	for _, route := range slices.Concat(listed, onlyRead) {
		if !server.HasNeed(route) {
			t.Errorf("there is no route %s", route)
		}
	}
}
