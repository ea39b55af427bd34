// Package overlay writes the files with which `go build -overlay` builds changed sources, and leaves the real ones alone.
package overlay

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// Write stores files in dir, and returns the argument for -overlay. files has each source's text by its path. All paths
// must be absolute.
func Write(dir string, files map[string]string) (string, error) {
	copies := make(map[string]string)
	for path, text := range files {
		copies[path] = filepath.Join(dir, fmt.Sprintf("%d.go.txt", len(copies)))
		if err := os.WriteFile(copies[path], []byte(text), 0o600); err != nil {
			return "", fmt.Errorf("write the overlay: %w", err)
		}
	}
	index, _ := json.Marshal(map[string]any{"Replace": copies}) // strings always encode
	path := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(path, index, 0o600); err != nil {
		return "", fmt.Errorf("write the overlay: %w", err)
	}
	return path, nil
}
