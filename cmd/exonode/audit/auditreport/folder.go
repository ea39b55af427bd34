package auditreport

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"

	"github.com/exonode/exonode/chain/checkpoint"
	"github.com/exonode/exonode/chain/export"
	"github.com/exonode/exonode/internal/text/textfile"
)

// A report's directory comes from someone else, and may hold anything. All of its files are opened with
// openFile, and each reader has a limit.
const (
	maxParameters = 16 << 10
	// maxItem limits an entry in the copy of the chain. A payload has at most 4 MiB.
	maxItem = 16 << 20
)

// openFile opens a regular file. For anything else, the error is a *Difference: opening a pipe would wait
// for ever, and a link may lead to a device, or to a private file of the reader.
func openFile(dir fs.FS, name string) (fs.File, error) {
	if err := checkType(dir, name, 0); err != nil {
		return nil, err
	}
	return dir.Open(name)
}

// checkType checks the type of a file, and that it is in real directories.
func checkType(dir fs.FS, name string, want fs.FileMode) error {
	if parent := path.Dir(name); parent != "." {
		if err := checkType(dir, parent, fs.ModeDir); err != nil {
			return err
		}
	}
	info, err := fs.Lstat(dir, name)
	switch {
	case err != nil || info.Mode().Type() == want:
		return err
	case info.Mode()&fs.ModeSymlink != 0:
		return &Difference{name, 0, "it is a symbolic link: put what it leads to in its place"}
	case want == fs.ModeDir:
		return &Difference{name, 0, "it is not a directory"}
	}
	return &Difference{name, 0, "it is not a regular file"}
}

// readText reads a small text file.
func readText(dir fs.FS, name string, limit int) ([]byte, error) {
	f, err := openFile(dir, name)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	if len(b) > limit {
		return nil, &Difference{name, 0, fmt.Sprintf("the file is too large: the limit is %d bytes", limit)}
	}
	if b, err = textfile.Text(b, "the file"); err != nil {
		return nil, Damaged(name, err.Error())
	}
	return b, nil
}

// Damaged returns the difference for a file that can't be used. It shortens the problem, which may quote
// the file.
func Damaged(file, problem string) *Difference { return &Difference{file, 0, shorten(problem, 500)} }

// Load returns the input from which the report in a directory was computed. If a file is damaged, the error
// is a [*Difference], as it is from the input's Open. For a report of a later release, it wraps ErrParameters.
func Load(dir fs.FS) (*Input, error) {
	b, err := readText(dir, ParametersFile, maxParameters)
	if err != nil {
		return nil, err
	}
	in := &Input{Dir: dir, Open: func() (*export.Reader, io.Closer, error) { return openChain(dir) }}
	if err := json.Unmarshal(b, &in.Parameters); err != nil {
		return nil, Damaged(ParametersFile, err.Error())
	}
	invalid := in.Check()
	if formats[in.Format] == nil {
		return nil, invalid
	}
	if invalid != nil {
		return nil, Damaged(ParametersFile, invalid.Error())
	}
	if in.Covered == 0 {
		return in, nil
	}
	if b, err = readText(dir, CheckpointFile, checkpoint.MaxNote); err != nil {
		return nil, needed(CheckpointFile, err)
	}
	if in.Checkpoint, err = checkpoint.ParseNote(textfile.Signed(b)); err != nil {
		return nil, Damaged(CheckpointFile, err.Error())
	}
	return in, nil
}

// needed turns the error for a missing file into a difference.
func needed(name string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return &Difference{name, 0, "the file is missing, so nothing can be verified"}
	}
	return err
}

func openChain(dir fs.FS) (*export.Reader, io.Closer, error) {
	f, err := openFile(dir, ChainFile)
	if err != nil {
		return nil, nil, needed(ChainFile, err)
	}
	r, err := export.NewReader(&items{in: bufio.NewReaderSize(f, 64<<10)})
	if errors.Is(err, export.ErrFormat) {
		err = Damaged(ChainFile, err.Error())
	}
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return r, f, nil
}

// items passes an export on until a frame or a line has more than maxItem bytes. Package export allows
// 256 MiB, and needs several times that to reject them.
type items struct {
	in *bufio.Reader
	// lines is set for the JSON form. The binary form has one line, and then frames that begin with their size.
	lines, begun bool
	// size counts the bytes of the current line, or those that are left of the current frame.
	size int
	// huge is set if the current frame is too large. Its size is passed on, since it may be data after the end.
	huge bool
}

// Read implements io.Reader.
func (r *items) Read(p []byte) (int, error) {
	if !r.begun {
		start, _ := r.in.Peek(1) // Read reports errors
		r.begun = true
		r.lines = string(start) == "{"
		if !r.lines {
			r.size = len("exonode-export/1\n")
		}
	}
	if !r.lines && r.size == 0 && !r.huge {
		r.size = 4
		if head, err := r.in.Peek(4); err == nil {
			r.huge = binary.BigEndian.Uint32(head) > maxItem
			if !r.huge {
				r.size += int(binary.BigEndian.Uint32(head))
			}
		}
	}
	if r.lines && r.size > maxItem || r.huge && r.size == 0 {
		return 0, fmt.Errorf("%w: it has more than %d MiB, which no entry has", export.ErrFormat, maxItem>>20)
	}
	if !r.lines {
		n, err := r.in.Read(p[:min(len(p), r.size)])
		r.size -= n
		return n, err
	}
	n, err := r.in.Read(p)
	if at := bytes.LastIndexByte(p[:n], '\n'); at >= 0 {
		r.size = -at - 1
	}
	r.size += n
	return n, err
}

// Limits on the search for files that don't belong to a report.
const (
	maxStrangers = 10_000
	maxDepth     = 8
)

// strangers lists the files that aren't among a report's own. It ignores those whose names begin with a
// dot, such as .DS_Store.
type strangers struct {
	dir   fs.FS
	own   map[string]bool // with their directories
	seen  int
	found []Difference
}

// search reads a directory in parts: it may have millions of files.
func (s *strangers) search(name string, depth int) (err error) {
	f, err := s.dir.Open(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	dir, ok := f.(fs.ReadDirFile)
	for ok && s.seen <= maxStrangers {
		list, err := dir.ReadDir(256)
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		for _, entry := range list {
			child := path.Join(name, entry.Name())
			if !s.own[child] {
				s.seen++
			}
			switch {
			case entry.IsDir() && depth < maxDepth && fs.ValidPath(child):
				if err := s.search(child, depth+1); err != nil {
					return err
				}
			case entry.IsDir() || !s.own[child] && entry.Name()[0] != '.':
				s.found = append(s.found, Difference{shorten(child, 300), 0, "the file does not belong to the report"})
			}
		}
	}
	return nil
}
