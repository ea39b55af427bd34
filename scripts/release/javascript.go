package main

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
)

// javaScript returns the npm package. It has the same files as `npm pack` in js/, but needs no Node.js.
func (r release) javaScript() (file, error) {
	list, err := exec.Command("git", "ls-files", "-z", "LICENSE", "js/README.md", "js/package.json", "js/src", "js/types").Output()
	if err != nil {
		return file{}, fmt.Errorf("list its files with git: %w", err)
	}
	files, err := verifierFiles()
	if err != nil {
		return file{}, err
	}
	for name := range strings.SplitSeq(strings.TrimSuffix(string(list), "\x00"), "\x00") {
		data, err := os.ReadFile(name)
		if err == nil && name == "js/package.json" {
			data, err = r.npmManifest(data)
		}
		if err != nil {
			return file{}, err
		}
		files = append(files, file{name: strings.TrimPrefix(name, "js/"), mode: 0o644, data: data})
	}
	data, err := r.tarGzip(within("package", files))
	return file{name: "exonode-" + r.version + ".tgz", data: data}, err
}

// npmManifest gives package.json the release's version, and removes the script that prepares a clone.
func (r release) npmManifest(source []byte) ([]byte, error) {
	var members map[string]json.RawMessage // keeps the order within "exports", which matters
	if err := json.Unmarshal(source, &members); err != nil {
		return nil, fmt.Errorf("package.json: %w", err)
	}
	members["version"] = fmt.Appendf(nil, "%q", r.version)
	delete(members, "scripts")
	return json.MarshalIndent(members, "", "  ")
}

// verifierFiles returns the JavaScript verifier that the console has.
func verifierFiles() (files []file, err error) {
	archive, err := zip.OpenReader("node/server/console/verifier.zip")
	if err != nil {
		return nil, err
	}
	defer archive.Close()
	for _, f := range archive.File {
		data, err := fs.ReadFile(archive, f.Name)
		if err != nil {
			return nil, err
		}
		files = append(files, file{name: "verifier/" + f.Name, mode: 0o644, data: data})
	}
	return files, nil
}
