package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	exonodev1 "github.com/exonode/exonode/api/exonode/v1"
)

func TestHosts(t *testing.T) {
	type status = exonodev1.StatusResponse
	behind := func(d time.Duration) func(*status) {
		return func(s *status) { s.Members[2].Behind = durationpb.New(d) }
	}
	crashed := func(n uint64) func(*status) { return func(s *status) { s.Members[2].Crashes = n } }
	memory := func(n uint64) func(*status) {
		return func(s *status) { s.Members[2].Storage = &exonodev1.StorageStatus{MemoryLimit: n} }
	}
	inMemory := func(s *status) { s.Storage = &exonodev1.StorageStatus{Ephemeral: "in memory (tmpfs)"} }
	// The peers know each node at its host's address. The nodes announce those in api.
	announce := func(api ...string) func(*status) {
		return func(s *status) {
			for i, m := range s.Members {
				m.PeerAddr, m.ApiAddr = fmt.Sprintf("10.0.0.%d:7480", i+1), api[i]+":7482"
			}
		}
	}
	direct, published := announce("10.0.0.1", "127.0.0.1", "10.0.0.3"), announce("172.17.0.2", "172.17.0.2", "172.17.0.3")
	leader := func(change ...func(*status)) Answer { return said("A", "A", "ABC", "ABC", change...) }
	refused := func(host string) Answer { return Answer{Address: host + ":7482", Err: "refused"} }
	for name, test := range map[string]struct {
		answers  []Answer
		survives int
		// want is a part of the problems and remedies, or "" if there must be none.
		want string
	}{
		"a voter stays behind":   {[]Answer{leader(behind(time.Minute))}, 0, "notice: nC is far behind"},
		"a non-voter does":       {[]Answer{said("A", "A", "ABcD", "ABcD", behind(time.Minute))}, 1, "nc is far behind"},
		"one crash":              {[]Answer{leader(crashed(1))}, 1, ""},
		"crashes, and runs":      {[]Answer{leader(), said("B", "A", "ABC", "ABC", crashed(2))}, 1, "notice: nC has crashed or was killed at least 2 times"},
		"crashes, and is down":   {[]Answer{said("A", "A", "AB", "ABC", crashed(4))}, 0, "at least 4 times"},
		"enough memory":          {[]Answer{leader(memory(256e6))}, 1, ""},
		"little memory":          {[]Answer{leader(memory(128 << 20))}, 1, "notice: on nC, the memory limit of 128 MiB is too low"},
		"a ledger in memory":     {[]Answer{leader(memory(0)), said("C", "A", "ABC", "ABC", inMemory)}, 1, "notice: on nC, the data directory is in memory"},
		"a firewall":             {[]Answer{leader(direct), refused("10.0.0.3")}, 1, "Only this client"},
		"an API on loopback":     {[]Answer{leader(direct), refused("127.0.0.1")}, 1, "publish this port too"},
		"alone":                  {[]Answer{said("A", "A", "A", "A")}, 0, "first start it with `--advertise`"},
		"down":                   {[]Answer{said("A", "A", "AB", "ABC")}, 0, "If it keeps restarting"},
		"published ports":        {[]Answer{leader(published), refused("172.17.0.3")}, 1, "`--advertise 10.0.0.3`, and publish each port"},
		"a shared address":       {[]Answer{leader(published), refused("172.17.0.2")}, 1, "`--advertise 10.0.0.2`"},
		"published, and cut off": {[]Answer{said("A", "A", "AB", "ABC", published), said("C", "", "C", "ABC", published)}, 0, "`--advertise 10.0.0.3`"},
		"published, and apart":   {[]Answer{said("A", "", "A", "ABC", published), said("B", "", "B", "ABC", published)}, 0, "`--advertise 10.0.0.1`"},
	} {
		r, got := Judge(test.answers), ""
		for _, p := range r.Problems {
			got += fmt.Sprintf("%s: %s. %s\n", p.Severity, p.Text, p.Remedy)
		}
		if r.Survives != test.survives || !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s: survives %d, with problems:\n%s", name, r.Survives, got)
		}
	}
}
