package faults

import (
	"fmt"
	"strings"
	"time"
)

// Hit says which fault has met a write, a request or the application's data. Faults of links between
// nodes have no hits, since the node at the other end measures them.
type Hit string

// The hits. The first five are those of link App.
const (
	HitCut         Hit = "cut"
	HitDelay       Hit = "delay"
	HitRate        Hit = "rate"
	HitLoss        Hit = "loss"
	HitReset       Hit = "reset"
	HitLostAnswer  Hit = "lost-answer"
	HitRefusal     Hit = "refusal"
	HitDisk        Hit = "disk"
	HitArchiveDown Hit = "archive-down"
	HitArchiveSlow Hit = "archive-slow"
	HitArchiveFull Hit = "archive-full"
)

// hit notes a hit before the fault takes effect, since the fault may end the process.
func (s *Set) hit(h Hit) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cfg.Hits == nil || s.noted[h] {
		return
	}
	s.noted[h] = true
	_, _ = fmt.Fprintln(s.cfg.Hits, h, time.Now().Format(time.RFC3339Nano)) // without the line, the fault doesn't count
}

// ParseHit parses a line that a Set has written to Config.Hits.
func ParseHit(line string) (Hit, time.Time, error) {
	kind, when, _ := strings.Cut(strings.TrimSpace(line), " ")
	at, err := time.Parse(time.RFC3339Nano, when)
	return Hit(kind), at, err
}
