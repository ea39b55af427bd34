package diskspace

import (
	"fmt"
	"time"

	"github.com/exonode/exonode/internal/text/plural"
)

// Size returns a number of bytes for people, such as "1.5 GiB".
func Size(bytes uint64) string {
	n := float64(bytes) / (1 << 20)
	unit := "MiB"
	for _, larger := range []string{"GiB", "TiB"} {
		if n >= 1024 {
			n = n / 1024
			unit = larger
		}
	}
	if n < 10 {
		return fmt.Sprintf("%.1f %s", n, unit)
	}
	return fmt.Sprintf("%.0f %s", n, unit)
}

// Roughly returns a duration for people, such as "3 days". It rounds down.
func Roughly(d time.Duration) string {
	const year = 365 * day
	switch {
	case d >= 2*year:
		return plural.Of(int(d/year), "year")
	case d >= 2*day:
		return plural.Of(int(d/day), "day")
	case d >= 2*time.Hour:
		return plural.Of(int(d/time.Hour), "hour")
	case d >= 2*time.Minute:
		return plural.Of(int(d/time.Minute), "minute")
	}
	return plural.Of(int(d/time.Second), "second")
}
