//go:build linux && deploy

package deploy

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/exonode/exonode/internal/timing/wait"
	"github.com/exonode/exonode/test/kit/level"
	"github.com/exonode/exonode/test/kit/releases"
)

var (
	kubernetes = flag.String("kubernetes", "", "absolute path of a `directory` with etcd, kube-apiserver, kube-controller-manager, kubectl and helm")
	binary     = flag.String("binary", "", "absolute path of the `binary` that pods run")
	manifest   = flag.String("manifest", "../../deploy/kubernetes.yaml", "`file` to apply")
)

// proxyLag is how long a Service keeps sending connections to an endpoint that it has lost.
const proxyLag = 2 * time.Second

// releasedManifest is the manifest of the previous release, as git names it.
var releasedManifest = releases.Previous() + ":deploy/kubernetes.yaml"

// TestKubernetes applies the manifest over that of the previous release, and then rolls out and drains its pods. Meanwhile,
// a client that never retries submits events through the Service.
func TestKubernetes(t *testing.T) {
	level.Nightly(t, "kubernetes")
	needKubernetes(t)
	k, ctx := newKubelet(newControlPlane(t)), t.Context()
	file, err := filepath.Abs(*manifest)
	must(t, err)
	found := exec.Command(*binary, "init", "--principals")
	found.Dir = k.dir
	output(t, found)
	k.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted", "pod-security.kubernetes.io/warn=restricted")
	k.kubectl("create", "secret", "generic", "exonode-cluster", "--from-file=cluster.json")
	k.kubectl("create", "secret", "generic", "exonode-tls", "--from-file=tls.crt", "--from-file=tls.key", "--from-file=ca.crt=tls.crt")
	k.callWith("tls.crt", "credentials/submitter.token")
	earlier := output(t, exec.Command("git", "show", releasedManifest))
	must(t, os.WriteFile(filepath.Join(k.dir, "earlier.yaml"), earlier, 0o600))
	k.kubectl("apply", "-f", "earlier.yaml")
	rolledOut := func() { k.kubectl("rollout", "status", "statefulset/exonode", "--timeout=5m") }
	rolledOut()
	k.awaitEndpoints(3)

	fewest := k.underLoad("a rollout", func() {
		k.kubectl("apply", "--validate=strict", "--warnings-as-errors", "-f", file)
		rolledOut()
	})
	if fewest != 2 {
		t.Errorf("at worst, %d pods were ready, want 2", fewest)
	}
	k.checkZoneSpread()
	k.checkBackup()

	evict := func(ctx context.Context, pod string) error {
		return k.call(ctx, "POST", pods+"/"+pod+"/eviction", object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": pod}}, nil)
	}
	k.broken.Store("exonode-0", true)
	k.awaitEndpoints(2)
	k.underLoad("a drain and a rollout while a pod is down", func() {
		k.kubectl("wait", "poddisruptionbudget/exonode", "--for=jsonpath={.status.currentHealthy}=2")
		if err := evict(ctx, "exonode-1"); err == nil || !strings.Contains(err.Error(), "disruption budget") {
			t.Errorf("the eviction of a second pod: %v", err)
		}
		k.kubectl("rollout", "restart", "statefulset/exonode")
		k.awaitEndpoints(1)
		wait.For(ctx, 20*time.Second) // much longer than a pod needs to stop
		k.broken.Delete("exonode-0")
		rolledOut()
	})

	k.underLoad("a drain of each machine", func() {
		for _, pod := range []string{"exonode-0", "exonode-1", "exonode-2"} {
			eventually(t, "evict "+pod, func(ctx context.Context) error { return evict(ctx, pod) })
		}
		k.awaitEndpoints(2)
		k.awaitEndpoints(3)
	})

	// The hooks must not wait for each other.
	k.kubectl("scale", "statefulset/exonode", "--replicas=0")
	k.kubectl("wait", "--for=delete", "pods", "--all", "--timeout=1m")

	// Helm can adopt the manifest's objects.
	dir, err := filepath.Abs(chart)
	must(t, err)
	output(t, k.command("helm", "install", "exonode", dir, "--take-ownership", "--force-conflicts", "--set=tlsSecret=exonode-tls"))
	k.awaitEndpoints(3)
}

// checkZoneSpread checks that the pods ask for different zones. That must be a preference, or a cluster without zone
// labels would schedule none of them. No scheduler runs here, so it checks the request and not the placement.
func (k *kubelet) checkZoneSpread() {
	k.t.Helper()
	get := func(path string) string {
		return string(output(k.t, k.command("kubectl", "get", "statefulset/exonode", "--output=jsonpath="+path)))
	}
	got := get("{range .spec.template.spec.topologySpreadConstraints[*]}{.topologyKey} {.maxSkew} {.whenUnsatisfiable} {.labelSelector}{end}")
	want := "topology.kubernetes.io/zone 1 ScheduleAnyway " + get("{.spec.selector}")
	if got != want {
		k.t.Errorf("the pods are spread by %q, want %q", got, want)
	}
}

// checkBackup turns the backup on until it has written an encrypted part. A directory stands in for the bucket.
func (k *kubelet) checkBackup() {
	t := k.t
	t.Helper()
	k.kubectl("wait", "deployment/exonode-backup", "--for=jsonpath={.spec.replicas}=0")
	key, err := age.GenerateX25519Identity()
	must(t, err)
	keyFile := filepath.Join(k.dir, "backup.key")
	must(t, os.WriteFile(keyFile, []byte(key.String()+"\n"), 0o600))
	location := filepath.Join(k.dir, "backups")
	k.kubectl("create", "secret", "generic", "exonode-backup-store", "--from-literal=LOCATION="+location, "--from-literal=RECIPIENT="+key.Recipient().String())
	k.kubectl("create", "secret", "generic", "exonode-backup-client", "--from-file=token=credentials/auditor.token")

	k.kubectl("scale", "deployment/exonode-backup", "--replicas=1")
	eventually(t, "wait for the first part", func(context.Context) error {
		_, err := try(exec.Command(*binary, "backup", "verify", location, "--identity", keyFile))
		return err
	})
	if parts, _ := filepath.Glob(filepath.Join(location, "*/data/*/*.age")); len(parts) == 0 {
		t.Error("the backup has no encrypted part")
	}
	if peers, err := k.endpoints(t.Context(), "exonode-peers"); err != nil || len(peers) != 3 {
		t.Errorf("the peers are %q (%v), want only the three nodes", peers, err)
	}
	k.kubectl("scale", "deployment/exonode-backup", "--replicas=0")
}

func (k *kubelet) awaitEndpoints(want int) {
	k.t.Helper()
	eventually(k.t, "wait for the Service", func(ctx context.Context) error {
		addresses, err := k.endpoints(ctx, "exonode")
		if err == nil && len(addresses) != want {
			err = fmt.Errorf("it leads to %q, want %d pods", addresses, want)
		}
		return err
	})
}

// underLoad calls do while a client submits events through the Service, each on a new connection. None may fail, or
// wait as long as -pause. It returns the fewest endpoints that the client saw.
func (k *kubelet) underLoad(what string, do func()) (fewest int) {
	k.t.Helper()
	fewest = math.MaxInt
	var sent int
	var failed []error
	var longest time.Duration
	var client sync.WaitGroup
	ctx, stop := context.WithCancel(k.t.Context())
	defer stop()
	client.Go(func() {
		var addresses []string
		for refresh := time.Now(); wait.For(ctx, 50*time.Millisecond); sent++ {
			var err error
			if time.Now().After(refresh) {
				addresses, err = k.endpoints(k.t.Context(), "exonode")
				refresh = time.Now().Add(proxyLag)
				fewest = min(fewest, len(addresses))
			}
			if len(addresses) == 0 {
				failed = append(failed, errors.Join(err, errors.New("the Service has no endpoints")))
				continue
			}
			began := time.Now()
			event := fmt.Appendf(nil, `{"specversion":"1.0","type":"artifact.store","source":"test","id":"%d","data":{"hash":"abc","size":3,"content_type":"text/plain"}}`, began.UnixNano())
			if _, err := request(k.t.Context(), k.caller, "POST", "https://"+addresses[sent%len(addresses)]+":7482/v1/events", k.token, "application/cloudevents+json", event); err != nil {
				failed = append(failed, err)
			}
			longest = max(longest, time.Since(began))
		}
	})
	do()
	stop()
	client.Wait()
	k.t.Logf("%s: %d of %d events failed, and the longest took %v", what, len(failed), sent, longest.Round(time.Millisecond))
	if len(failed) > 0 || longest >= *maxPause {
		k.t.Errorf("want no failures, and less than %v\n%v", *maxPause, errors.Join(failed[:min(len(failed), 3)]...))
	}
	return fewest
}
