package bucket

import (
	"net/http"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
)

// No test needs the pauses between the attempts of a request.
func init() { minio.DefaultRetryUnit = time.Millisecond }

// SignForGoogle signs a request.
var SignForGoogle = signForGoogle

// SetStall shortens the time for which a server may be silent.
func SetStall(t *testing.T, d time.Duration) {
	old := stall
	stall = d
	t.Cleanup(func() { stall = old })
}

// OpenWith is OpenS3 with a transport in place of the network.
func OpenWith(t *testing.T, location string, transport http.RoundTripper) *S3 {
	t.Helper()
	at, err := parseLocation(location)
	if err != nil {
		t.Fatal(err)
	}
	s, err := connectWith(at, transport)
	if err != nil {
		t.Fatal(err)
	}
	return s
}
