//level:nightly

package years

import (
	"errors"
	"flag"
	"os"
	"strings"
	"testing"
)

var (
	seed       = flag.Uint64("seed", 0, "the story's seed; without one, the tests are skipped")
	length     = flag.Int("years", 10, "the length of the attentive operator's story")
	showLogs   = flag.Bool("logs", false, "print the nodes' logs")
	showAdvice = flag.Bool("advice", false, "print each remedy that the operator follows")
)

// negligentYears is long enough for the first root certificate to expire.
const negligentYears = 3

func TestMain(m *testing.M) {
	_ = os.Setenv("EXONODE_CONFIG", os.DevNull) // commands in this process must not read the user's settings
	config, err := os.MkdirTemp("", "years")    // for what the customers' checks remember
	must(err)
	defer os.RemoveAll(config)
	_ = os.Setenv("XDG_CONFIG_HOME", config)
	m.Run()
}

func needSeed(t *testing.T) {
	if *seed == 0 {
		t.Skip("make years runs it")
	}
}

// TestAttentive checks that an operator who follows the status suffers no harm, and that nothing grows without need.
// Nobody renews a node's certificate in this story.
func TestAttentive(t *testing.T) {
	needSeed(t)
	s := newStory(t, plot{seed: *seed, years: *length, operator: newAttentive, expires: true})
	s.parts = append(s.parts, &growth{story: s})
	if err := s.tell(); err != nil {
		t.Fatal(err)
	}
}

// TestNegligent checks that an operator who ignores the status was warned of each harm.
func TestNegligent(t *testing.T) {
	needSeed(t)
	if err := newStory(t, plot{seed: *seed, years: negligentYears, operator: newNegligent, bringsCertificates: true}).tell(); err != nil {
		t.Fatal(err)
	}
}

// TestRemovals checks that the story needs each warning: without it, the attentive operator suffers its harm.
func TestRemovals(t *testing.T) {
	needSeed(t)
	for hidden, want := range map[string]string{
		"token":              refusedEvent + " token",
		"client_certificate": refusedEvent + " client_certificate",
		"grant":              refusedEvent + " grant",
		"administrators":     lockOut,
		"approvers":          blockedTeam,
		"node_certificate":   failedTLS,
		"limit":              fullLimit,
	} {
		t.Run(hidden, func(t *testing.T) {
			t.Parallel()
			err := newStory(t, plot{seed: *seed, years: 1, operator: newAttentive, hidden: hidden, bringsCertificates: hidden == "node_certificate"}).tell()
			h, harmed := errors.AsType[harm](err)
			if !harmed || !strings.HasPrefix(h.sort, want) {
				t.Fatalf("want %s, got %v", want, err)
			}
			t.Log(err)
		})
	}
	t.Run(codeRefused, func(t *testing.T) {
		t.Parallel()
		err := newStory(t, plot{seed: *seed, years: 1, operator: newNegligent, hidden: codeRefused}).tell()
		if !errors.Is(err, errUnnoticed) {
			t.Fatalf("want %q, got %v", errUnnoticed, err)
		}
		t.Log(err)
	})
}
