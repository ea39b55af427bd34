package certfile_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/exonode/exonode/internal/files/reread"
	"github.com/exonode/exonode/internal/network/certfile"
)

var firstDay = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// signed is a certificate with its key.
type signed struct {
	cert *x509.Certificate
	key  ed25519.PrivateKey
}

// sign returns a certificate that is valid for some days from firstDay. Equal names have equal keys. Without an issuer, it is self-signed.
func sign(t *testing.T, name string, days int, issuer *signed) *signed {
	seed := make([]byte, ed25519.SeedSize)
	copy(seed, name)
	s := &signed{key: ed25519.NewKeyFromSeed(seed)}
	s.cert = &x509.Certificate{
		SerialNumber: big.NewInt(int64(days)), Subject: pkix.Name{CommonName: name}, NotBefore: firstDay, NotAfter: firstDay.AddDate(0, 0, days),
		IsCA: name != "leaf", BasicConstraintsValid: true,
	}
	if issuer == nil {
		issuer = s
	}
	der, err := x509.CreateCertificate(nil, s.cert, issuer.cert, s.key.Public(), issuer.key)
	if err == nil {
		s.cert, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// writeChain writes some certificates, and the key of the first.
func writeChain(t *testing.T, chain ...*signed) (path string) {
	key, err := x509.MarshalPKCS8PrivateKey(chain[0].key)
	if err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	for _, s := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.cert.Raw})...)
	}
	path = filepath.Join(t.TempDir(), "chain.pem")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func datesOf(set *reread.Set) (texts []string) {
	for _, d := range set.Dates() {
		texts = append(texts, fmt.Sprintf("%s: day %.0f, serves %t", d.What, d.Until.Sub(firstDay).Hours()/24, d.Serves))
	}
	return texts
}

func TestDatesOfAServer(t *testing.T) {
	root := sign(t, "root", 300, nil)
	middle := sign(t, "middle", 200, root)
	leaf := sign(t, "leaf", 400, middle)
	oldRoot := sign(t, "old root", 10, nil)
	crossSigned := sign(t, "root", 10, oldRoot)
	whole := []string{
		"the API's certificate: day 400, serves true",
		`the API's intermediate certificate "middle": day 200, serves true`,
		`the API's certificate authority "root": day 300, serves true`,
	}
	for name, c := range map[string]struct {
		day         int
		sent, roots []*signed
		want        []string
	}{
		"a known authority":             {1, []*signed{leaf, middle}, []*signed{root}, whole},
		"an unknown authority":          {1, []*signed{leaf, middle}, []*signed{oldRoot}, whole[:2]},
		"a shorter chain besides":       {1, []*signed{leaf, middle, crossSigned}, []*signed{oldRoot, root}, whole},
		"an intermediate that has gone": {250, []*signed{leaf, middle}, []*signed{root}, whole},
	} {
		set := &reread.Set{Now: func() time.Time { return firstDay.AddDate(0, 0, c.day) }}
		pair := writeChain(t, c.sent...)
		if _, err := certfile.Load(set, pair, pair, writeChain(t, c.roots...)); err != nil {
			t.Fatal(err)
		}
		if got := datesOf(set); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDatesOfAClient(t *testing.T) {
	root := sign(t, "root", 300, nil)
	pair := writeChain(t, sign(t, "leaf", 90, root))
	set := new(reread.Set)
	branch := set.Branch()
	client := certfile.NewClient()
	if err := client.LoadPair(branch, pair, pair); err != nil {
		t.Fatal(err)
	}
	if err := client.LoadAuthorities(branch, writeChain(t, sign(t, "old root", 10, nil), root)); err != nil {
		t.Fatal(err)
	}
	want := []string{`the client certificate "leaf": day 90, serves false`, `the trusted authority "root": day 300, serves false`}
	if got := datesOf(branch); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := datesOf(set); got != nil {
		t.Errorf("the set keeps the dates of a branch, which may be out of use: %q", got)
	}
}
