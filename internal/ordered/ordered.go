// Package ordered runs jobs on all cores, and returns their results in the order of the jobs. So the first error
// doesn't depend on scheduling.
package ordered

import "runtime"

// The limits of a queue. A job should have about JobItems items, or JobBytes bytes if that comes first.
const (
	JobItems = 256
	JobBytes = 256 << 10
	maxBytes = 8 << 20
)

// Queue has jobs that are running or done. The zero value is empty. Only one goroutine may use it. It may be
// dropped at any time: its goroutines end with their jobs.
type Queue[T any] struct {
	jobs  []job[T]
	bytes int
}

type job[T any] struct {
	result chan T
	bytes  int
}

// Go starts a job whose input has a size in bytes.
func (q *Queue[T]) Go(bytes int, work func() T) {
	j := job[T]{make(chan T, 1), bytes}
	q.jobs = append(q.jobs, j)
	q.bytes += bytes
	go func() { j.result <- work() }()
}

// Full reports whether the caller should take a result before it starts another job.
func (q *Queue[T]) Full() bool { return len(q.jobs) > 2*runtime.GOMAXPROCS(0) || q.bytes >= maxBytes }

// Next waits for the oldest job, and returns its result. ok is false if the queue is empty.
func (q *Queue[T]) Next() (result T, ok bool) {
	if len(q.jobs) == 0 {
		return result, false
	}
	j := q.jobs[0]
	q.jobs = q.jobs[1:]
	q.bytes -= j.bytes
	return <-j.result, true
}
