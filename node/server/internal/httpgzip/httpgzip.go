// Package httpgzip compresses the bodies of HTTP responses.
package httpgzip

import (
	"bytes"
	"compress/gzip"
	"net/http"
	"strings"
)

// Accepted reports whether the client accepts gzip.
func Accepted(r *http.Request) bool {
	for _, value := range r.Header.Values("Accept-Encoding") {
		for name := range strings.SplitSeq(value, ",") {
			name, quality, _ := strings.Cut(strings.TrimSpace(name), ";")
			q, _ := strings.CutPrefix(strings.TrimSpace(quality), "q=")
			if strings.TrimSpace(name) == "gzip" && (q == "" || strings.Trim(q, "0.") != "") {
				return true
			}
		}
	}
	return false
}

// Compress returns b in the format gzip.
func Compress(b []byte) []byte {
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, _ = z.Write(b) // a buffer returns no errors
	_ = z.Close()
	return out.Bytes()
}
