//go:build !unix

package nodeuser

import "io/fs"

func owner(fs.FileInfo) (uid, gid, names int) { return -1, -1, 0 }
