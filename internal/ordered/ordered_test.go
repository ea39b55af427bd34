//level:full

package ordered

import "testing"

// TestOrder lets each job wait for the next one, so they run concurrently and end in reverse.
func TestOrder(t *testing.T) {
	var q Queue[int]
	next := make(chan int)
	jobs := 0
	for ; !q.Full(); jobs++ {
		i, done, wait := jobs, next, make(chan int)
		q.Go(1, func() int {
			<-wait
			close(done)
			return i
		})
		next = wait
	}
	close(next)
	for want := range jobs + 1 {
		if got, ok := q.Next(); ok != (want < jobs) || ok && got != want {
			t.Fatalf("result %d of %d is %d (%t)", want, jobs, got, ok)
		}
	}
	q.Go(maxBytes, func() int { return 0 })
	if !q.Full() {
		t.Error("a large job doesn't fill the queue")
	}
}
