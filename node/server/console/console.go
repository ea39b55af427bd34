// Package console serves the files of the web console. The page is plain HTML, CSS and ES modules in ui/, and
// calls the API like any other client. docs/audit/CONSOLE.md describes it.
package console

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"fmt"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/node/server/internal/httpgzip"
)

// Prefix is the path under which the console is served.
const Prefix = "/ui/"

//go:embed ui
var ui embed.FS

// verifier is the JavaScript verifier of docs/apps/BROWSER.md, as scripts/verifier builds it.
//
//go:embed verifier.zip
var verifier []byte

var verifierFiles = sync.OnceValues(func() (*zip.Reader, error) {
	return zip.NewReader(bytes.NewReader(verifier), int64(len(verifier)))
})

// mediaTypes are by extension. The system's table differs between machines.
var mediaTypes = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8",
	".svg": "image/svg+xml", ".wasm": "application/wasm", ".LICENSE": "text/plain; charset=utf-8",
}

// file is a file with its entity tag.
type file struct {
	content []byte
	tag     string
}

// Handler serves the console under Prefix. peers returns the origins of the other nodes, which the page may call.
func Handler(peers func(*http.Request) []string) http.Handler {
	type form struct {
		name    string
		gzipped bool
	}
	var files sync.Map // by form; only files that exist
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := strings.TrimPrefix(r.URL.Path, Prefix)
		var origins []string
		if name == "" {
			name = "index.html"
			origins = peers(r)
		}
		want := form{name, httpgzip.Accepted(r)}
		cached, ok := files.Load(want)
		if !ok {
			content, err := read(name)
			if err != nil {
				http.NotFound(w, r)
				return
			}
			if want.gzipped {
				content = compress(name, content)
			}
			cached, _ = files.LoadOrStore(want, file{content, fmt.Sprintf(`"%.12x"`, sha256.Sum256(content))})
		}
		f := cached.(file)
		h := w.Header()
		h.Set("Content-Security-Policy", policy(origins))
		h.Set("Content-Type", mediaTypes[path.Ext(name)])
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Access-Control-Allow-Origin", "*") // after a failover, the page loads the verifier from another node
		h.Set("Cache-Control", "no-cache")        // an upgrade changes the files, but not their names
		h.Set("ETag", f.tag)
		h.Add("Vary", "Accept-Encoding")
		if want.gzipped {
			h.Set("Content-Encoding", "gzip")
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.content))
	})
}

func read(name string) ([]byte, error) {
	name, ofVerifier := strings.CutPrefix(name, "verifier/")
	if !ofVerifier {
		return ui.ReadFile("ui/" + name)
	}
	archive, err := verifierFiles()
	if err != nil {
		return nil, err
	}
	return fs.ReadFile(archive, name)
}

// compress uses gzip's best level, since the result is cached. For the large verifier, that would delay the first proof.
func compress(name string, content []byte) []byte {
	if path.Ext(name) == ".wasm" {
		return httpgzip.Compress(content)
	}
	var out bytes.Buffer
	z, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // the level is valid
	_, _ = z.Write(content)                                 // a buffer returns no errors
	_ = z.Close()
	return out.Bytes()
}

// policy returns the content security policy. With trusted types, the browser refuses to parse any string as
// markup, so user text stays text even if a view has a bug.
func policy(peers []string) string {
	return "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src 'self'; " +
		"connect-src " + strings.Join(append([]string{"'self'"}, peers...), " ") + "; " +
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
}
