package preflight

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/internal/files/outfile"
	"github.com/exonode/exonode/internal/host/diskspace"
	"github.com/exonode/exonode/internal/host/hostinfo"
	"github.com/exonode/exonode/internal/network/conns"
	"github.com/exonode/exonode/node"
	"github.com/exonode/exonode/node/cluster/authority"
	"github.com/exonode/exonode/node/ledger"
)

func judgeData(dir string, data node.DataState, err error) Finding {
	switch {
	case err != nil:
		return FailedWith("data", "correct this, or choose another directory with --data-dir", err)
	case data.Used:
		return Passed("data", "%s belongs to a node of this cluster", dir)
	}
	return Passed("data", "%s is new", dir)
}

// Ports opens the node's ports. It keeps all open until the end, to find flags that name the same one.
func Ports(peer, gossip, api, pprof string) (found []Finding) {
	for _, p := range []struct{ flag, network, addr string }{
		{"--peer-listen", "tcp", peer}, {"--gossip-listen", "tcp", gossip}, {"--gossip-listen", "udp", gossip},
		{"--api-listen", "tcp", api}, {"--pprof", "tcp", pprof},
	} {
		if p.addr == "" {
			continue
		}
		var socket io.Closer
		var err error
		if p.network == "udp" {
			socket, err = net.ListenPacket(p.network, p.addr)
		} else {
			socket, err = net.Listen(p.network, p.addr)
		}
		if err != nil {
			found = append(found, failed("ports", "stop the process that uses the port, or set "+p.flag+" to a free address of this machine", "%v", err))
			continue
		}
		defer socket.Close()
	}
	if len(found) == 0 {
		found = append(found, Passed("ports", "%s, %s and %s are free", peer, gossip, api))
	}
	return found
}

// FileLimit checks the limit on open files.
func FileLimit(files int) Finding {
	if files < conns.EnoughFiles {
		return Warning("open files", "raise the limit with ulimit -n, or with LimitNOFILE in the systemd unit", "the limit of %d allows few clients", files)
	}
	return Passed("open files", "the limit allows %d clients", conns.Share(files).Clients)
}

// renewBefore is how long before its expiry a certificate should be renewed. A short-lived one should be
// renewed before the last fifth of its lifetime.
const renewBefore = 14 * 24 * time.Hour

// Certificate checks the API's certificate. host is the value of --advertise.
func Certificate(c *x509.Certificate, host string, now time.Time) Finding {
	const check, renew = "certificate", "renew the certificate in --tls-cert"
	until := c.NotAfter.UTC().Format(time.RFC3339)
	switch {
	case now.After(c.NotAfter):
		return failed(check, renew, "it expired at %s", until)
	case now.Before(c.NotBefore):
		return failed(check, "correct the clock, or wait", "it is not valid before %s", c.NotBefore.UTC().Format(time.RFC3339))
	case len(c.DNSNames)+len(c.IPAddresses) == 0:
		return failed(check, "issue a certificate with the node's names in subjectAltName", "it names no host, so clients reject it")
	case c.NotAfter.Sub(now) < min(renewBefore, c.NotAfter.Sub(c.NotBefore)/5):
		return Warning(check, renew, "it expires at %s", until)
	case host != "" && c.VerifyHostname(host) != nil:
		return Warning(check, "add "+host+" to the certificate's subjectAltName", "it is not valid for %s, the host that the node advertises", host)
	}
	return Passed(check, "valid until %s", until)
}

// Authority checks the cluster's authority, for a node that issues its own certificate. advertise is the value of --advertise.
func Authority(a *authority.Authority, hostname, advertise string, now time.Time) Finding {
	const check, replace = "certificate", "exonode cluster rotate-authority"
	c := a.Certificate()
	until := c.NotAfter.UTC().Format(time.RFC3339)
	switch {
	case now.After(c.NotAfter):
		return failed(check, "replace it with `"+replace+"`", "the cluster's authority expired at %s", until)
	case now.Before(c.NotBefore):
		return failed(check, "correct the clock", "the cluster's authority is not valid before %s", c.NotBefore.UTC().Format(time.RFC3339))
	case advertise != "" && !a.Covers(advertise):
		return Warning(check, "add it with `"+replace+" --hosts HOST`", "the cluster's authority can't vouch for %s, the host that the node advertises", advertise)
	}
	names := a.Hosts()
	if a.Covers(hostname) && !slices.Contains(names, hostname) {
		names = append(names, hostname)
	}
	return Passed(check, "the node issues its own certificate, for %s; the cluster's authority is valid until %s",
		strings.Join(append(names, "localhost and its private addresses"), ", "), until)
}

// Memory checks the memory limit. 0 means none.
func Memory(limit uint64) Finding {
	if problem := hostinfo.MemoryProblem(limit); problem != "" {
		return Warning("memory", hostinfo.MemoryRemedy, "%s", problem)
	}
	if limit == 0 {
		return Passed("memory", "no cgroup limits it")
	}
	return Passed("memory", "the limit is %s", diskspace.Size(limit))
}

// Existing returns a directory, or its nearest parent that exists.
func Existing(dir string) string {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return dir
}

// Disk checks the disk of a data directory, which may not exist yet. ephemeral is from hostinfo.Ephemeral.
func Disk(ctx context.Context, dir, ephemeral string, writeTimeout time.Duration) (found []Finding) {
	if ephemeral != "" {
		found = append(found, Warning("disk", hostinfo.EphemeralRemedy, "%s", hostinfo.EphemeralProblem(ephemeral)))
	}
	dir = Existing(dir)
	const remedy = "let this user write to the directory, or choose another one with --data-dir"
	free, size, err := ledger.DiskSpace(dir)
	if err != nil {
		return append(found, FailedWith("disk space", remedy, err))
	}
	syncs, err := timeSyncs(ctx, dir)
	if err != nil {
		return append(found, judgeSpace(free, size), FailedWith("disk speed", remedy, err))
	}
	return append(found, judgeSpace(free, size), judgeSyncs(syncs, writeTimeout))
}

// A node needs leastSpace to start. Below littleSpace, or a twentieth of the disk, it may soon run out.
const (
	leastSpace  = 100e6
	littleSpace = 1e9
)

func judgeSpace(free, size uint64) Finding {
	const check, remedy, text = "disk space", "free some space, or use a larger disk: the chain only grows", "%.2f of %.1f GB are free"
	switch {
	case free < leastSpace:
		return failed(check, remedy, text, float64(free)/1e9, float64(size)/1e9)
	case free < max(littleSpace, size/20):
		return Warning(check, remedy, text, float64(free)/1e9, float64(size)/1e9)
	}
	return Passed(check, text, float64(free)/1e9, float64(size)/1e9)
}

// timeSyncs appends to a temporary file as Raft's log does, for two seconds at most. It returns how long each
// synced write took, and makes at least one write.
func timeSyncs(ctx context.Context, dir string) (took []time.Duration, err error) {
	f, err := outfile.Scratch(dir) // a node refuses a new directory that isn't empty
	if err != nil {
		return nil, err
	}
	defer f.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for block := make([]byte, 4096); len(took) == 0 || len(took) < 50 && ctx.Err() == nil; {
		began := time.Now()
		if _, err := f.Write(block); err != nil {
			return nil, err
		}
		if err := f.Sync(); err != nil {
			return nil, err
		}
		took = append(took, time.Since(began))
	}
	return took, nil
}

// slowSync is the median duration of a synced write at which the disk noticeably slows clients.
const slowSync = 20 * time.Millisecond

func judgeSyncs(took []time.Duration, writeTimeout time.Duration) Finding {
	const check, remedy = "disk speed", "use a local SSD that no busy process shares: every commit waits for a synced write"
	const text = "a synced write takes %v, the slowest of %d took %v"
	slices.Sort(took)
	median := took[len(took)/2].Round(time.Microsecond)
	slowest := took[len(took)-1].Round(time.Microsecond)
	switch {
	case writeTimeout > 0 && slowest >= writeTimeout:
		return failed(check, remedy, text+", which exceeds --write-timeout", median, len(took), slowest)
	case median >= slowSync:
		return Warning(check, remedy, text, median, len(took), slowest)
	}
	return Passed(check, text, median, len(took), slowest)
}
