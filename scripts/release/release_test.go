package main

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var sample = release{version: "1.2.3", commit: "abc", time: time.Unix(1e9, 0).UTC()}

// TestDocuments checks that an archive has all documents and deployment files, and that these name the release's image.
func TestDocuments(t *testing.T) {
	t.Chdir("../..")
	docs, err := sample.documents()
	if err != nil {
		t.Fatal(err)
	}
	b, err := sample.zip(docs)
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.NewReader(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}
	var images []string
	for _, top := range []string{"LICENSE", "README.md", "CHANGELOG.md", "SECURITY.md", "docs", "deploy"} {
		err := fs.WalkDir(os.DirFS("."), top, func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			text, err := fs.ReadFile(archive, name)
			if path.Dir(name) == "deploy" {
				for _, line := range regexp.MustCompile(`(?m)^ *image: .*`).FindAllString(string(text), -1) {
					images = append(images, strings.TrimSpace(line))
				}
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
	if want := []string{"image: ${EXONODE_IMAGE:-exonode:1.2.3}", "image: exonode:1.2.3", "image: exonode:1.2.3"}; !slices.Equal(images, want) {
		t.Errorf("the deployment files have %q, want %q", images, want)
	}
}

// TestLinksResolve checks that each link in a release's pages leads to a file of the release.
func TestLinksResolve(t *testing.T) {
	t.Chdir("../..")
	docs, err := sample.documents()
	if err != nil {
		t.Fatal(err)
	}
	leadsTo := func(target string) bool {
		return slices.ContainsFunc(docs, func(f file) bool { return f.name == target || strings.HasPrefix(f.name, target+"/") })
	}
	links := 0
	for _, f := range docs {
		if path.Ext(f.name) != ".md" {
			continue
		}
		for _, link := range regexp.MustCompile(`\]\(([^)#]+)`).FindAllStringSubmatch(string(f.data), -1) {
			links++
			if !strings.Contains(link[1], "://") && !leadsTo(path.Join(path.Dir(f.name), link[1])) {
				t.Errorf("%s links to %s, which the release lacks", f.name, link[1])
			}
		}
	}
	if links < 500 {
		t.Errorf("the pages have only %d links", links)
	}
}

func TestStdlibVersion(t *testing.T) {
	for from, want := range map[string]string{
		"go1.26.8": "1.26.8", "go1.27rc2": "1.27.0-rc.2", "go1.26.8-X:jsonv2": "1.26.8", "go1.26.8 (Red Hat 1.26.8-1.el10)": "1.26.8",
		"devel go1.27-abcdef": "",
	} {
		if got, err := stdlibVersion(from); got != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v; want %q", from, got, err, want)
		}
	}
}

// TestSBOM describes the test's own binary.
func TestSBOM(t *testing.T) {
	self, err := os.ReadFile(os.Args[0])
	if err != nil {
		t.Fatal(err)
	}
	b, err := sample.sbom(file{data: self})
	if err != nil {
		t.Fatal(err)
	}
	var bom struct {
		Components []struct{ Name, Version, Purl string }
	}
	if err := json.Unmarshal(b, &bom); err != nil {
		t.Fatal(err)
	}
	if c := bom.Components[0]; c.Name != "stdlib" || !strings.HasPrefix(c.Version, "v1.") || c.Purl != "pkg:golang/stdlib@"+c.Version {
		t.Errorf("the first component is %+v", c)
	}
}
