// Package client is the Go SDK of Exonode. It submits events to a cluster, reads and watches the
// chain, and verifies the responses.
//
// Create a [Client] with the addresses of several nodes. Any node can serve any request:
//
//	c, err := client.New(client.Config{
//		Addresses: []string{"10.0.0.1:7482", "10.0.0.2:7482", "10.0.0.3:7482"},
//		Workspace: "payments",
//		Source:    "urn:service:refunds",
//	})
//	...
//	ack, err := c.Append(ctx, chain.Event{Kind: "agent.spawn", Payload: data})
//
// # Submitting events
//
// [Client.Append] returns once a quorum has the event on disk. Concurrent calls share one pipelined
// stream.
//
// Every event has an ID before its first attempt, and each retry uses the same ID. A retry at
// another node therefore never commits an event twice. If the event was already committed, the call
// succeeds with [Ack].Duplicate set.
//
// [Client.Pump] submits many events from a file or an iterator. [Client.Durable] adds a queue on
// disk: it accepts events while the cluster is unreachable, and delivers them later. [Client.Do]
// gets permission for an operation, waits for approval if policy requires it, runs the operation,
// and reports its outcome.
//
// # Errors
//
//   - [*IncompleteError]: the call ended before the outcome of the event was known. Retry with the same ID.
//   - [*UnreachableError]: no address answered. Retry later, or correct the addresses. It wraps a
//     [*ProxyError] if a proxy answered instead.
//   - [*api.Error]: the cluster refused the request, for example because the event is invalid, conflicts with
//     another one or was denied. Retrying won't help.
//   - [*VerifyError]: a response doesn't match its own hashes. The client doesn't retry.
//   - [*InconsistentError]: two heads of the chain contradict each other. The client doesn't retry.
//
// # Resources
//
// The package writes only to paths that the caller provides. It starts no goroutine before the
// first Append, and Close waits for all of them.
package client
