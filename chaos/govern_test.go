package chaos

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/gates"
)

// The lab's policy has another one, which can be in force too, and is not the same.
func TestOtherPolicy(t *testing.T) {
	p, err := gates.BuiltIn(gates.Development)
	if err != nil {
		t.Fatal(err)
	}
	first := string(p.Encode())
	second := otherPolicy(first)
	if _, err := gates.DecodePolicy([]byte(second)); err != nil || second == first {
		t.Errorf("the other policy: %v\n%s", err, second)
	}
	if back := otherPolicy(second); back != first {
		t.Errorf("the other one's other is\n%s\nwant\n%s", back, first)
	}
}

// What the workload has approved is held back by every built-in policy, and denied by none.
func TestMostOf(t *testing.T) {
	for _, env := range []gates.Environment{gates.Development, gates.Staging, gates.Production} {
		p, err := gates.BuiltIn(env)
		if err != nil {
			t.Fatal(err)
		}
		most, err := mostOf(string(p.Encode()))
		if err != nil || most != p.Reject {
			t.Errorf("%s: %v, want %v, %v", env, most, p.Reject, err)
		}
		for i, part := range most {
			if part <= p.Elevate[i] {
				t.Errorf("%s: %v needs no approval", env, most)
			}
		}
	}
}

func TestReadPrincipal(t *testing.T) {
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	whole := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
	for _, test := range []struct {
		name, key string
		ok        bool
	}{
		{"a key", whole, true},
		{"no PEM", "key", false},
		{"no key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der[1:]})), false},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{"approver.token": "exo_a_b\n", "approver.key": test.key} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		got, err := readPrincipal(filepath.Join(dir, "approver"))
		if (err == nil) != test.ok || test.ok && (got.token != "exo_a_b" || !got.key.Equal(key)) {
			t.Errorf("%s: %v", test.name, err)
		}
	}
	if _, err := readPrincipal(filepath.Join(t.TempDir(), "approver")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without credentials: %v", err)
	}
}

func TestWaitsFor(t *testing.T) {
	for _, test := range []struct {
		err   error
		want  uint64
		waits bool
	}{
		{nil, 0, false},
		{errors.New("unreachable"), 0, false},
		{&api.Error{Code: api.GateDenied, Sequence: 7, HasSequence: true}, 0, false},
		{&api.Error{Code: api.Escalated, Sequence: 7, HasSequence: true}, 7, true},
	} {
		if got, waits := waitsFor(test.err); got != test.want || waits != test.waits {
			t.Errorf("%v: %d, %v", test.err, got, waits)
		}
	}
}
