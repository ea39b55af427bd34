package cluster

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/chain"
	"github.com/exonode/exonode/internal/bucket"
)

// This file has the names by which the cluster matches a verification with a single backup. Its file may have been moved,
// or have gone through a pipe. A sound one is known by its head, and a damaged one by its first bytes.

func headName(head chain.Hash) string { return fmt.Sprintf("%s%v", api.BackupHeadPrefix, head) }

// startBytes covers a file's chain ID, and its range of entries.
const startBytes = 512

// fileStart keeps the first bytes that are written to it.
type fileStart struct{ bytes []byte }

func (s *fileStart) Write(p []byte) (int, error) {
	s.bytes = append(s.bytes, p[:min(len(p), startBytes-len(s.bytes))]...)
	return len(p), nil
}

// names returns the file's name, or none if it has too few bytes. s may be nil.
func (s *fileStart) names() []string {
	if s == nil || len(s.bytes) < startBytes {
		return nil
	}
	return []string{fmt.Sprintf("start:%x", sha256.Sum256(s.bytes))}
}

// isBackup reports whether the file begins as all backups do. s may be nil.
func (s *fileStart) isBackup() bool {
	return s != nil && bytes.HasPrefix(s.bytes, []byte("exonode-backup"))
}

// noteStarts makes each file set in.start during the first pass, which finds all damage to the files.
func (in *backupInput) noteStarts() {
	for i, file := range in.files {
		var opened atomic.Bool
		in.files[i].Open = func() (io.ReadCloser, error) {
			r, err := file.Open()
			if opened.Swap(true) {
				return r, err
			}
			in.start = new(fileStart)
			if err != nil {
				return nil, err
			}
			return struct {
				io.Reader
				io.Closer
			}{io.TeeReader(r, in.start), r}, nil
		}
	}
}

// pathNames returns the name of a file, a directory or an s3:// location. A pipe has none.
func pathNames(location string) []string {
	if location == "" || location == "-" || isStream(location) {
		return nil
	}
	return []string{locationName(location)}
}

// isStream reports whether a path leads to a pipe or a device.
func isStream(path string) bool {
	info, err := os.Stat(path)
	return !bucket.IsS3(path) && err == nil && !info.Mode().IsRegular() && !info.IsDir()
}

// isRegular reports whether a stream is redirected to a file.
func isRegular(stream io.Writer) bool {
	f, isFile := stream.(*os.File)
	if !isFile {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode().IsRegular()
}
