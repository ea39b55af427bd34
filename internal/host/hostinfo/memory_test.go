package hostinfo

import (
	"math"
	"runtime/debug"
	"testing"
)

func TestAmpleMemory(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, c := range []struct {
		cgroup  uint64
		env     string
		runtime int64 // what the runtime has read from env, or KeepWithin has set
		want    bool
	}{
		{0, "", math.MaxInt64, true},
		{512 << 20, "", 384 << 20, true},
		{256 << 20, "", 192 << 20, false},
		{256 << 20, "1GiB", 1 << 30, false},
		{0, "1GiB", 1 << 30, true},
		{0, "400MiB", 400 << 20, false},
		{1 << 30, "400MiB", 400 << 20, false},
	} {
		t.Setenv("GOMEMLIMIT", c.env)
		debug.SetMemoryLimit(c.runtime)
		if got := AmpleMemory(c.cgroup); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
