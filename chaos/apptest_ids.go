package chaos

import (
	"fmt"
	"os"
	"strings"

	"github.com/exonode/exonode/internal/files/smallfile"
	"github.com/exonode/exonode/internal/text/textfile"
)

// maxIDBytes limits the file AppTest.Expect. It has room for several million IDs.
const maxIDBytes = 256 << 20

// readIDs reads a file with one ID per line. A file without any is an error, since it would let every program pass.
func readIDs(path string) (ids []string, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }() // it was only read

	// smallfile.Text would stop at 16 MiB, which half a million IDs exceed.
	text, err := smallfile.ReadAll(textfile.Reader(file), path, maxIDBytes)
	if err != nil {
		return nil, err
	}
	if problem := textfile.Problem(text); problem != "" {
		return nil, fmt.Errorf("%s %s", path, problem)
	}
	for line := range strings.FieldsFuncSeq(string(text), func(r rune) bool { return r == '\n' || r == '\r' }) {
		if id := strings.TrimSpace(line); id != "" {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return nil, fmt.Errorf("%s has no IDs", path)
	}
	return ids, nil
}
