package server

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"os"
	"strings"
	"unicode/utf8"

	"connectrpc.com/connect"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/cloudevents"
	"github.com/exonode/exonode/catalog"
)

// contentTypeField is the Field of errors about a request's media type.
const contentTypeField = "content-type"

// body reads a request's body, decompressed. The limit applies to the decompressed bytes.
func (s *service) body(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if checked, ok := r.Body.(checkedBody); ok {
		return checked.text, nil
	}
	return s.bodyUpTo(w, r, s.cfg.MaxRequest)
}

// bodyUpTo is like body, with another limit.
func (s *service) bodyUpTo(w http.ResponseWriter, r *http.Request, limit int) ([]byte, error) {
	if err := decompress(w, r, limit); err != nil {
		return nil, err
	}
	var text bytes.Buffer
	if n := r.ContentLength; n > 0 && n <= smallBody {
		text.Grow(int(n) + bytes.MinRead) // a larger body gets its memory as it arrives
	}
	if _, err := text.ReadFrom(http.MaxBytesReader(w, r.Body, int64(limit))); err != nil {
		return nil, bodyError(err)
	}
	return text.Bytes(), nil
}

// decompress makes r.Body return the decompressed body.
func decompress(w http.ResponseWriter, r *http.Request, limit int) error {
	switch coding := strings.Join(r.Header.Values("Content-Encoding"), ","); strings.ToLower(strings.TrimSpace(coding)) {
	case "", "identity":
	case "gzip", "x-gzip":
		if b, ok := r.Body.(*body); ok {
			// Compression can add a little to a body, but never doubles it.
			b.ReadCloser = &gunzip{ReadCloser: http.MaxBytesReader(w, b.ReadCloser, 2*int64(limit))}
		}
	default:
		return &statusError{
			err: &api.Error{
				Code: api.Malformed, Field: "content-encoding", Message: fmt.Sprintf("content encoding %.100q is not supported", coding),
				Hint: "compress the body with gzip, or send it uncompressed",
			},
			status: http.StatusUnsupportedMediaType,
			header: map[string]string{"Accept-Encoding": "gzip"},
		}
	}
	return nil
}

// gunzip decompresses a body. It reads nothing before the first Read.
type gunzip struct {
	io.ReadCloser // the compressed body
	z             *gzip.Reader
}

// Read implements io.Reader.
func (g *gunzip) Read(p []byte) (int, error) {
	if g.z == nil {
		z, err := gzip.NewReader(g.ReadCloser)
		if err != nil {
			return 0, incomplete(err)
		}
		g.z = z
	}
	n, err := g.z.Read(p)
	return n, incomplete(err)
}

// errIncomplete means that a body ends within its gzip data.
var errIncomplete = errors.New("the gzip data is incomplete")

func incomplete(err error) error {
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errIncomplete
	}
	return err
}

// bodyError returns the API's error for a body that could not be read.
func bodyError(err error) error {
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return &api.Error{Code: api.TooLarge, Message: fmt.Sprintf("the body has more than %d bytes", tooLarge.Limit), Hint: "send several requests"}
	}
	if busy, ok := errors.AsType[*connect.Error](err); ok {
		return busy
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return &statusError{
			err: &api.Error{
				Code: api.DeadlineExceeded, Message: fmt.Sprintf("no more of the body arrived for %s; nothing was written", stallTimeout),
				Hint: "check that Content-Length is the body's length, and retry",
			},
			status: http.StatusRequestTimeout,
		}
	}
	e := &api.Error{Code: api.Malformed, Message: "cannot read the body: " + err.Error(), Hint: "retry"}
	if errors.Is(err, errIncomplete) {
		e.Hint = "compress the body again, and send all of it"
	}
	if errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum) || errors.As(err, new(flate.CorruptInputError)) {
		e.Message = "the body is not valid gzip, as Content-Encoding says"
		e.Hint = "compress the body, or omit Content-Encoding"
	}
	return e
}

// byteOrderMark is what some programs write before UTF-8 text.
var byteOrderMark = []byte("\ufeff")

// checkText checks that a body is in UTF-8 if it is JSON, and removes a byte order mark. It returns
// any other body unchanged, since it is stored with the content type that describes it.
func checkText(h http.Header, body []byte) ([]byte, error) {
	contentType := h.Get("Content-Type")
	media, params := mediaType(contentType) // cloudevents reports a malformed type
	switch {
	case strings.HasPrefix(media, "multipart/"):
		return nil, unsupported("the content type is "+media+", which wraps the data in a form",
			"send the data itself as the body: replace -F of curl by --data-binary @FILE and -H 'Content-Type: application/json'")
	case media == "application/x-www-form-urlencoded":
		// The entry would have this type forever, and curl sends it by default.
		return nil, unsupported("the content type is "+media+", which is for web forms",
			"set the type of the data; curl needs -H 'Content-Type: application/json', or "+cloudevents.ContentType+" if the body is a whole event")
	}
	if media != cloudevents.ContentType && !catalog.IsJSON(contentType) {
		return body, nil
	}
	if charset := strings.ToLower(params["charset"]); charset != "" && charset != "utf-8" {
		if !utf8.Valid(body) {
			return nil, unsupported(fmt.Sprintf("the body is not UTF-8 but JSON in charset %.100q", charset), "send the body in UTF-8")
		}
		// Many clients declare another charset and send ASCII or UTF-8.
		if strings.HasPrefix(media, "application/cloudevents") {
			h.Set("Content-Type", media) // it isn't stored
		}
	}
	if bytes.HasPrefix(body, []byte{0xff, 0xfe}) || bytes.HasPrefix(body, []byte{0xfe, 0xff}) {
		return nil, unsupported("the body is in UTF-16", "send the body in UTF-8")
	}
	return bytes.TrimPrefix(body, byteOrderMark), nil
}

// mediaType parses a content type. The usual ones need no parsing.
func mediaType(contentType string) (media string, params map[string]string) {
	switch contentType {
	case "application/json", "application/grpc", "application/grpc+proto", cloudevents.ContentType:
		return contentType, nil
	}
	media, params, _ = mime.ParseMediaType(contentType)
	return media, params
}

func unsupported(message, hint string) error {
	return &api.Error{Code: api.Malformed, Field: contentTypeField, Message: message, Hint: hint}
}

// typeError gives errors about the content type their HTTP status.
func typeError(err error) error {
	if e, ok := errors.AsType[*api.Error](err); ok && e.Field == contentTypeField {
		return &statusError{
			err: e, status: http.StatusUnsupportedMediaType,
			header: map[string]string{"Accept": cloudevents.ContentType + ", " + cloudevents.BatchContentType + ", application/json"},
		}
	}
	return err
}
