package console

import (
	"bytes"
	"compress/gzip"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path"
	"regexp"
	"slices"
	"testing"
)

// get returns the response to a request for one of the console's files.
func get(t *testing.T, name, acceptEncoding string) *httptest.ResponseRecorder {
	t.Helper()
	request := httptest.NewRequest(http.MethodGet, Prefix+name, nil)
	request.Header.Set("Accept-Encoding", acceptEncoding)
	response := httptest.NewRecorder()
	Handler(func(*http.Request) []string { return nil }).ServeHTTP(response, request)
	if response.Code != http.StatusOK {
		t.Fatalf("%s: status %d", name, response.Code)
	}
	return response
}

func contentOf(t *testing.T, name string) []byte {
	t.Helper()
	content, err := read(name)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// download returns the number of bytes that a browser receives for a file. They must be the file, compressed.
func download(t *testing.T, name string) int {
	t.Helper()
	response := get(t, name, "gzip, deflate, br, zstd")
	if encoding := response.Header().Get("Content-Encoding"); encoding != "gzip" {
		t.Fatalf("%s has the encoding %q", name, encoding)
	}
	size := response.Body.Len()
	body, err := gzip.NewReader(response.Body)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	got, err := io.ReadAll(body)
	if err != nil || !bytes.Equal(got, contentOf(t, name)) {
		t.Fatalf("%s arrives changed: %v", name, err)
	}
	return size
}

// pageFiles returns the names of all files in ui.
func pageFiles(t *testing.T) []string {
	t.Helper()
	var names []string
	err := fs.WalkDir(ui, "ui", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, name[len("ui/"):])
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// firstView returns index.html, and the files that it names.
func firstView(t *testing.T) []string {
	names := []string{"index.html"}
	for _, m := range regexp.MustCompile(`(?:href|src)="([^"#]+)"`).FindAllSubmatch(contentOf(t, "index.html"), -1) {
		names = append(names, string(m[1]))
	}
	return names
}

// TestDownloadSize limits what a browser downloads, which matters on a phone. The limits are meant to catch a mistake,
// such as a bundled library. If the console outgrows one, raise it: don't join files or drop comments.
func TestDownloadSize(t *testing.T) {
	for _, c := range []struct {
		what  string
		files []string
		limit int
	}{
		{"the first view", firstView(t), 64_000},
		{"all views, which load in the background", pageFiles(t), 300_000},
		{"the verifier, which loads for the first proof", []string{"verifier/exonode.js", "verifier/wasm_exec.js", "verifier/verify.wasm"}, 2_500_000},
	} {
		total := 0
		for _, name := range c.files {
			total += download(t, name)
		}
		t.Logf("%s: %d bytes in %d files", c.what, total, len(c.files))
		if total == 0 || total > c.limit {
			t.Errorf("%s: a browser downloads %d bytes, and the limit is %d", c.what, total, c.limit)
		}
	}
}

// TestFirstViewIsPreloaded checks that index.html names every module that the first view imports.
func TestFirstViewIsPreloaded(t *testing.T) {
	imports := regexp.MustCompile(`(?m)^import [^"]*"([^"]+)";`)
	named := firstView(t)
	if !slices.Contains(named, "views/overview.js") {
		t.Fatalf("index.html names only %v", named)
	}
	for _, name := range named {
		for _, m := range imports.FindAllSubmatch(contentOf(t, name), -1) {
			imported := path.Join(path.Dir(name), string(m[1]))
			if !slices.Contains(named, imported) {
				t.Errorf("%s imports %s: preload it in index.html", name, imported)
			}
		}
	}
}

func TestFilesWithoutCompression(t *testing.T) {
	for _, name := range pageFiles(t) {
		response := get(t, name, "identity")
		if response.Header().Get("Content-Encoding") != "" || !bytes.Equal(response.Body.Bytes(), contentOf(t, name)) {
			t.Errorf("%s arrives changed", name)
		}
	}
}
