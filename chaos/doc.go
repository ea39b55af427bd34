// Package chaos tests whether a cluster keeps its promises under faults. It runs real processes on
// this machine, breaks their links, disks and clocks, and runs a workload of many clients. Checkers
// then examine what the clients saw, and a report shows the results.
//
// This package is not meant for use in other programs.
// To test a program against faults, use [github.com/exonode/exonode/chaos/chaostest].
//
// An [Action] is a fault or a repair, written in words. A [Controller] carries out actions on a lab
// of processes. A [Scenario] is a file with actions and times; a seed turns it into a schedule.
// [Run] plays the schedule during a workload, heals everything and checks the result.
//
// The package uses the cluster like any client. It must not import the packages that nodes consist
// of.
package chaos
