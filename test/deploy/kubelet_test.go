//go:build linux && deploy

package deploy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/miekg/dns"

	"github.com/exonode/exonode/internal/timing/wait"
)

type object = map[string]any

// pod has the fields of a pod that the kubelet reads.
type pod struct {
	Metadata struct{ Name, UID, DeletionTimestamp string }
	Spec     struct {
		RestartPolicy                 string
		TerminationGracePeriodSeconds int
		Containers                    []struct {
			Args    []string
			EnvFrom []struct{ SecretRef struct{ Name string } }
			Ports   []struct {
				Name          string
				ContainerPort int
			}
			VolumeMounts   []struct{ Name, MountPath string }
			ReadinessProbe struct {
				HTTPGet                         struct{ Path, Port, Scheme string }
				PeriodSeconds, FailureThreshold int
			}
			Lifecycle struct {
				PreStop struct{ Exec struct{ Command []string } }
			}
		}
		Volumes []volume
	}
}

// kubelet stands in for the scheduler, the kubelets and the name server. It runs each pod as a process with a new
// address, and follows its arguments, volumes, readiness probe, preStop hook and grace period.
type kubelet struct {
	*controlPlane
	// broken has the names of pods whose process is killed, and isn't started again until the name is deleted.
	broken sync.Map
	// deleted has the UIDs of pods whose deletion has begun.
	deleted sync.Map
}

func newKubelet(k *controlPlane) *kubelet {
	l, ctx := &kubelet{controlPlane: k}, k.t.Context()
	must(k.t, k.call(ctx, "POST", "/api/v1/nodes", object{"metadata": object{"name": "machine"}}, nil))
	conn, err := k.host.ListenPacket(ctx, "udp", k.host.At(53))
	must(k.t, err)
	var running sync.WaitGroup
	k.t.Cleanup(func() {
		conn.Close()
		running.Wait()
	})
	running.Go(func() { _ = dns.ActivateAndServe(nil, conn, l) }) // ends with an error when conn is closed
	running.Go(func() {
		for seen := map[string]bool{}; wait.For(ctx, 250*time.Millisecond); {
			var list struct{ Items []pod }
			l.report(l.call(ctx, "GET", pods, nil, &list))
			for _, p := range list.Items {
				if p.Metadata.DeletionTimestamp != "" {
					l.deleted.Store(p.Metadata.UID, true)
				}
				if !seen[p.Metadata.UID] {
					seen[p.Metadata.UID] = true
					number := len(seen)
					running.Go(func() { l.report(l.run(ctx, p, number)) })
				}
			}
		}
	})
	return l
}

// report fails the test on an error, unless the test has ended.
func (l *kubelet) report(err error) {
	if err != nil && l.t.Context().Err() == nil {
		l.t.Errorf("kubelet: %v", err)
	}
}

// ServeDNS resolves the name of a Service to its endpoints.
func (l *kubelet) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	reply := new(dns.Msg).SetReply(q)
	reply.Authoritative = true
	if question := q.Question[0]; question.Qtype == dns.TypeA {
		addresses, _ := l.endpoints(l.t.Context(), strings.TrimSuffix(strings.TrimSuffix(question.Name, "."), ".default.svc")) // none, for other names
		for _, a := range addresses {
			reply.Answer = append(reply.Answer, &dns.A{Hdr: dns.RR_Header{Name: question.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(a)})
		}
	}
	_ = w.WriteMsg(reply) // the node asks again
}

// bind assigns a pod to the machine, unless it is gone. Until then, a deletion takes effect at once, and another pod
// may take the name.
func (l *kubelet) bind(ctx context.Context, p pod) (bound bool, err error) {
	binding := object{"metadata": object{"name": p.Metadata.Name, "uid": p.Metadata.UID}, "target": object{"name": "machine"}}
	refusal := l.call(ctx, "POST", pods+"/"+p.Metadata.Name+"/binding", binding, nil)
	if refusal == nil {
		return true, nil
	}
	var list struct{ Items []pod }
	if err := l.call(ctx, "GET", pods, nil, &list); err != nil {
		return false, err
	}
	for _, other := range list.Items {
		if other.Metadata.UID == p.Metadata.UID && other.Metadata.DeletionTimestamp == "" {
			return false, refusal
		}
	}
	return false, nil
}

// run runs a pod until it is deleted.
func (l *kubelet) run(ctx context.Context, p pod, number int) error {
	path, container := pods+"/"+p.Metadata.Name, p.Spec.Containers[0]
	if bound, err := l.bind(ctx, p); !bound {
		return err
	}
	host, err := l.net.Host(ctx, name(number), ip(number))
	if err != nil {
		return err
	}
	args, err := l.mount(ctx, p)
	if err := errors.Join(err, host.UseDNS(l.host.Addr())); err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(l.dir, p.Metadata.Name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	start := func(ctx context.Context, args []string) (*exec.Cmd, error) {
		cmd, err := l.net.Exec(ctx, host.Name(), append([]string{*binary}, args...)...)
		if err != nil {
			return nil, err
		}
		cmd.Stderr, cmd.Env = log, []string{"EXONODE_NAME=" + p.Metadata.Name} // in place of the host name
		return cmd, cmd.Start()
	}

	if p.Spec.RestartPolicy == "Never" {
		cmd, err := start(ctx, args)
		if err != nil {
			return err
		}
		if err := cmd.Wait(); err != nil {
			return fmt.Errorf("run %s: %w", p.Metadata.Name, err)
		}
		return l.call(ctx, "PATCH", path+"/status", object{"status": object{"phase": "Succeeded"}}, nil)
	}

	var process *exec.Cmd
	kill := func() {
		if process != nil {
			_, _ = process.Process.Kill(), process.Wait() // it may have ended
		}
		process = nil
	}
	defer kill()
	probe, url := container.ReadinessProbe, ""
	for _, port := range container.Ports {
		if port.Name == probe.HTTPGet.Port {
			url = fmt.Sprintf("%s://%s:%d%s", strings.ToLower(probe.HTTPGet.Scheme), ip(number), port.ContainerPort, probe.HTTPGet.Path)
		}
	}
	prober := l.newClient(&tls.Config{InsecureSkipVerify: true}) // as in a real kubelet
	failures, shown, due := probe.FailureThreshold, "", time.Now()
	for ; !has(&l.deleted, p.Metadata.UID); wait.For(ctx, 100*time.Millisecond) {
		if has(&l.broken, p.Metadata.Name) {
			kill()
			failures = probe.FailureThreshold
		} else if process == nil {
			if process, err = start(ctx, args); err != nil {
				return err
			}
		} else if time.Now().After(due) {
			due, failures = time.Now().Add(time.Duration(probe.PeriodSeconds)*time.Second), failures+1
			if _, err := request(ctx, prober, "GET", url, "", "", nil); err == nil {
				failures = 0
			}
		}
		if ready := map[bool]string{true: "True", false: "False"}[probe.HTTPGet.Path == "" || failures < probe.FailureThreshold]; ready != shown {
			shown = ready
			err = l.call(ctx, "PATCH", path+"/status", object{"status": object{
				"phase": "Running", "podIP": ip(number), "podIPs": []object{{"ip": ip(number)}},
				"conditions": []object{{"type": "Ready", "status": ready, "lastTransitionTime": time.Now().Format(time.RFC3339)}},
			}}, nil)
		}
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}

	if process != nil {
		grace, cancel := context.WithTimeout(ctx, time.Duration(p.Spec.TerminationGracePeriodSeconds)*time.Second)
		defer cancel()
		if command := container.Lifecycle.PreStop.Exec.Command; len(command) > 0 {
			hook, err := start(grace, command[1:])
			if err != nil {
				return err
			}
			if err := hook.Wait(); err != nil {
				return fmt.Errorf("the preStop hook of %s: %w", p.Metadata.Name, err)
			}
		}
		if err := errors.Join(process.Process.Signal(syscall.SIGTERM), process.Wait(), grace.Err()); err != nil {
			return fmt.Errorf("stop %s: %w", p.Metadata.Name, err)
		}
	}
	return l.call(ctx, "DELETE", path+"?gracePeriodSeconds=0", nil, nil)
}

func has(set *sync.Map, key string) bool {
	_, ok := set.Load(key)
	return ok
}
