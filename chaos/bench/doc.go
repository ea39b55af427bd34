// Package bench measures a cluster. It starts nodes on this machine, or uses a running cluster, and
// submits events with the Go client and with other clients. It reports rates and latencies,
// together with the resource usage of the processes and the limits of the machine.
//
// Afterwards it checks the acknowledged events: it counts them, reads back samples, compares the
// heads of all nodes and verifies the chain of one. The benchmark fails if an event was lost.
//
// [Run] measures one cluster. [Alternate] measures several builds or other programs in turns. [Grow]
// measures costs at several lengths of the chain.
//
// `exonode bench` calls this package. It uses packages client and chaos/lab, and knows nodes only
// as processes with an API. Package limits measures the machine and knows nothing about Exonode.
package bench
