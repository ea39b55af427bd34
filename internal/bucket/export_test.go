package bucket

import (
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
)

// No test needs the pauses between the attempts of a request.
func init() { minio.DefaultRetryUnit = time.Millisecond }

// SetStall shortens the time for which a server may be silent.
func SetStall(t *testing.T, d time.Duration) {
	old := stall
	stall = d
	t.Cleanup(func() { stall = old })
}
