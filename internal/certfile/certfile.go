// Package certfile reloads a TLS certificate when another program renews its files. The API's
// listener and the command line's clients use it.
package certfile

import (
	"bytes"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"sync"
	"time"

	"github.com/exonode/exonode/internal/smallfile"
)

// checkEvery is the time between checks of the files.
const checkEvery = time.Second

// Pair is a certificate and its key. Safe for concurrent use.
type Pair struct {
	cert, key string
	// changed gets each new certificate, or the reason why the changed files are unusable.
	changed func(*tls.Certificate, error)

	mu      sync.Mutex // guards the fields below
	current *tls.Certificate
	digest  [sha256.Size]byte // hash of the files' content at the last check
	checked time.Time
}

// Load reads a certificate and its key in PEM form. Later, it calls changed once for each new pair
// of files. If the pair is unusable, err is the reason, and the old certificate stays in use.
// changed is called under a lock and must not use the Pair.
func Load(cert, key string, changed func(c *tls.Certificate, err error)) (*Pair, error) {
	p := &Pair{cert: cert, key: key, changed: changed, checked: time.Now()}
	var err error
	p.current, p.digest, err = p.load()
	return p, err
}

func (p *Pair) load() (*tls.Certificate, [sha256.Size]byte, error) {
	cert, err := smallfile.Text(p.cert, smallfile.Secret)
	if err != nil {
		return nil, sha256.Sum256([]byte(err.Error())), err
	}
	key, err := smallfile.Text(p.key, smallfile.Secret)
	if err != nil {
		return nil, sha256.Sum256([]byte(err.Error())), err
	}
	digest := sha256.Sum256(bytes.Join([][]byte{cert, key}, []byte{0}))
	if digest == p.digest {
		return nil, digest, nil
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, digest, fmt.Errorf("%s and %s: %w", p.cert, p.key, err)
	}
	return &pair, digest, nil
}

// Check reads the files now.
func (p *Pair) Check() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.check()
}

func (p *Pair) check() {
	p.checked = time.Now()
	next, digest, err := p.load()
	if digest == p.digest {
		return
	}
	p.digest = digest
	if err == nil {
		p.current = next
	}
	p.changed(next, err)
}

// Certificate returns the newest usable certificate.
func (p *Pair) Certificate() *tls.Certificate {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.checked) >= checkEvery {
		p.check()
	}
	return p.current
}
