//go:build !unix

package nodeuser

import "io/fs"

func fileOwner(fs.FileInfo) (uid, gid int, known bool) { return 0, 0, false }
