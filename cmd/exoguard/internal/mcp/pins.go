package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/files/atomicfile"
)

// pins is the file of one server's accepted definitions. The chain has them too, but an agent's token needn't be
// able to read that, and they may be redacted there.
type pins struct {
	Server string `json:"server"`
	// First names the tools of the first list, accepted or not.
	First []string       `json:"first"`
	Tools map[string]any `json:"tools"`
}

var unsafeInName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[^A-Za-z0-9_-]+`) })

// pinsPrefix begins the names of a server's files. The hash tells apart names such as "a/b" and "a:b".
func pinsPrefix(server string) string {
	readable := strings.Trim(unsafeInName().ReplaceAllString(server, "-"), "-")
	return readable[max(0, len(readable)-60):] + "-" + digest([]byte(server))[:8] + "."
}

func pinsFile(dir, server, chain string) string {
	return filepath.Join(dir, pinsPrefix(server)+unsafeInName().ReplaceAllString(chain, "-")+".json")
}

// readPins returns empty pins if the file doesn't exist. A damaged one is an error: it would let changes pass.
func readPins(file string) (*pins, error) {
	p := new(pins)
	b, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return &pins{Tools: map[string]any{}}, nil
	} else if err != nil {
		return nil, err
	}
	if decode(b, p) != nil || p.Tools == nil || len(p.First) == 0 {
		return nil, fmt.Errorf("%s is damaged: restore it, or delete it to treat the server as new", file)
	}
	return p, nil
}

// latestPins returns the server's newest pins of any chain, for use while the cluster can't name its own.
func latestPins(dir, server string) *pins {
	latest := new(pins)
	newest := time.Time{}
	entries, _ := os.ReadDir(dir) // without them, no tool is shown
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), pinsPrefix(server)) || !strings.HasSuffix(e.Name(), ".json") {
			continue
		}
		if info, err := e.Info(); err == nil && info.ModTime().After(newest) {
			if p, err := readPins(filepath.Join(dir, e.Name())); err == nil {
				latest = p
				newest = info.ModTime()
			}
		}
	}
	return latest
}

func (p *pins) write(file string) error {
	b, err := json.MarshalIndent(p, "", "  ")
	if err != nil {
		return err
	}
	return atomicfile.Replace(atomicfile.OS{}, file, append(b, '\n'))
}

// lockPins waits until no other guard uses a file.
func lockPins(ctx context.Context, file string) (unlock func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	for {
		unlock, err := atomicfile.Lock(file + ".lock")
		if !errors.Is(err, atomicfile.ErrLocked) {
			return func() { _ = unlock() }, err // closing the file releases the lock in any case
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(20 * time.Millisecond):
		}
	}
}
