// Package damage tests that a damaged file never costs an event. It builds clusters of real processes
// with a rich history, and keeps their directories as templates. A trial copies a template, damages a
// file, starts the nodes, and checks what they answer and how they recover.
//
//	go test ./test/damage -v -timeout 0 -trials 1000                   the matrix
//	go test ./test/damage -v -trials 1000 -run 'TestMatrix/^0042'      one of its trials
//	go test ./test/damage -v -trials 1000 -run 'TestMatrix/raft.db'    those of one file
//	go test ./test/damage -v -entries 100000 -run TestRemedies         the time of each remedy
//
// The seed determines each trial's class of files, kind of damage and setting. Templates differ from run
// to run, so repeat a trial with the same -templates to hit the same byte.
//
// Nodes remember their addresses, so each cluster runs in a network namespace of its own. That needs
// Linux, and root or user namespaces.
package damage
