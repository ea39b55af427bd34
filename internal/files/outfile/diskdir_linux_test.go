package outfile

import (
	"os"
	"testing"
)

func TestDiskDir(t *testing.T) {
	const memory = "/dev/shm"
	disk, _ := os.Getwd()
	if !inMemory(memory) || inMemory(disk) {
		t.Skip("the test needs one directory in memory, and one on a disk")
	}
	for _, c := range []struct {
		temp, want string
		spare      []string
	}{
		{disk, disk, []string{".."}},
		{memory, memory, nil},
		{memory, disk, []string{"missing", "outfile.go", memory, disk}},
	} {
		t.Setenv("TMPDIR", c.temp)
		if got := DiskDir(c.spare...); got != c.want {
			t.Errorf("with TMPDIR %s and %q: got %s, want %s", c.temp, c.spare, got, c.want)
		}
	}
}
