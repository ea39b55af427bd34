package main

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/exonode/exonode/internal/host/hostinfo"
)

func TestBackupInMemory(t *testing.T) {
	t.Parallel()
	if hostinfo.Ephemeral("/dev/shm") == "" || hostinfo.Ephemeral("/var/tmp") != "" {
		t.Skip("needs /dev/shm in memory, and /var/tmp on a disk")
	}
	tempDir := func(parent string) string {
		dir, err := os.MkdirTemp(parent, "exonode")
		if err != nil {
			t.Skip(err)
		}
		t.Cleanup(func() { _ = os.RemoveAll(dir) })
		return dir
	}
	memory := tempDir("/dev/shm")
	disk := tempDir("/var/tmp")
	params := scriptParams(t, "testdata/memory")
	setup := params.Setup
	params.Setup = func(env *testscript.Env) error {
		env.Setenv("MEMORY", memory)
		env.Setenv("DISK", disk)
		return setup(env)
	}
	testscript.Run(t, params)
}
