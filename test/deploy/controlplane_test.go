//go:build linux && deploy

package deploy

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/exonode/exonode/test/netns"
)

const (
	apiServer = "https://127.0.0.1:6443"
	pods      = "/api/v1/namespaces/default/pods"
)

// controlPlane is etcd, the API server and the controllers of Kubernetes, on a host of a private network.
type controlPlane struct {
	t    *testing.T
	dir  string
	net  *netns.Net
	host *netns.Host
	// client reaches the API server.
	client *http.Client
	// caller and token are an application's means to reach the pods. callWith sets them.
	caller *http.Client
	token  string
}

func newControlPlane(t *testing.T) *controlPlane {
	k := &controlPlane{t: t, dir: t.TempDir()}
	var err error
	k.net, err = netns.New(t.Context())
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := filepath.Glob(filepath.Join(k.dir, "*.log"))
			tails, _ := exec.Command("tail", append([]string{"-n15"}, logs...)...).Output()
			t.Logf("%s", tails)
		}
		must(t, k.net.Close())
	})
	k.host, err = k.net.Host(t.Context(), "control", ip(250))
	must(t, err)

	// One certificate serves the API server and the pods.
	issuer := httptest.NewTLSServer(nil)
	issuer.Close()
	key, err := x509.MarshalPKCS8PrivateKey(issuer.TLS.Certificates[0].PrivateKey)
	must(t, err)
	template := issuer.Certificate()
	template.DNSNames = append(template.DNSNames, "exonode") // the Service
	der, err := x509.CreateCertificate(rand.Reader, template, template, template.PublicKey, issuer.TLS.Certificates[0].PrivateKey)
	must(t, err)
	certificate, err := x509.ParseCertificate(der)
	must(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(certificate)
	k.client = k.newClient(&tls.Config{RootCAs: roots, ServerName: "example.com"})
	for name, content := range map[string][]byte{
		"tls.crt":    pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		"tls.key":    pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"tokens.csv": []byte("admin,admin,admin,system:masters\n"),
		"kubeconfig": []byte(`{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
  clusters: [{name: c, cluster: {server: "` + apiServer + `", certificate-authority: tls.crt}}], users: [{name: u, user: {token: admin}}]}`),
	} {
		must(t, os.WriteFile(filepath.Join(k.dir, name), content, 0o600))
	}

	k.daemon("etcd", "--data-dir=etcd", "--listen-client-urls=http://127.0.0.1:2379", "--advertise-client-urls=http://127.0.0.1:2379")
	k.daemon("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--advertise-address="+ip(250), "--service-cluster-ip-range=10.78.0.0/24",
		"--tls-cert-file=tls.crt", "--tls-private-key-file=tls.key", "--token-auth-file=tokens.csv", "--authorization-mode=AlwaysAllow",
		"--service-account-issuer=test", "--service-account-key-file=tls.key", "--service-account-signing-key-file=tls.key")
	eventually(t, "wait for the API server", func(ctx context.Context) error { return k.call(ctx, "GET", "/readyz", nil, nil) })
	k.daemon("kube-controller-manager", "--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,deployment,replicaset,disruption,endpointslice,serviceaccount,garbagecollector,pvc-protection")
	return k
}

// newClient returns a client on the control plane's host, with a new connection for each request.
func (k *controlPlane) newClient(cfg *tls.Config) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: k.host.DialContext, DisableKeepAlives: true, TLSClientConfig: cfg}}
}

// callWith names the files with an application's authority and token.
func (k *controlPlane) callWith(authority, token string) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(readFile(k.t, filepath.Join(k.dir, authority)))
	k.caller = k.newClient(&tls.Config{RootCAs: roots, ServerName: "exonode"})
	k.token = strings.TrimSpace(string(readFile(k.t, filepath.Join(k.dir, token))))
}

// command prepares one of the programs in -kubernetes.
func (k *controlPlane) command(program string, args ...string) *exec.Cmd {
	return k.onHost(append([]string{filepath.Join(*kubernetes, program)}, args...)...)
}

// onHost prepares a command on the control plane's host.
func (k *controlPlane) onHost(argv ...string) *exec.Cmd {
	cmd, err := k.net.Exec(k.t.Context(), k.host.Name(), argv...)
	must(k.t, err)
	cmd.Dir, cmd.Env = k.dir, []string{"HOME=" + k.dir, "KUBECONFIG=kubeconfig"}
	return cmd
}

// daemon runs a program until the test ends.
func (k *controlPlane) daemon(program string, args ...string) {
	log, err := os.Create(filepath.Join(k.dir, program+".log"))
	must(k.t, err)
	defer log.Close()
	cmd := k.command(program, args...)
	cmd.Stderr = log
	must(k.t, cmd.Start())
	k.t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
}

func (k *controlPlane) kubectl(args ...string) {
	k.t.Helper()
	output(k.t, k.command("kubectl", args...))
}

// call calls the API server. It sends in and receives out as JSON, unless they are nil.
func (k *controlPlane) call(ctx context.Context, method, path string, in, out any) error {
	var body []byte
	if in != nil {
		body, _ = json.Marshal(in) // maps of strings
	}
	contentType := "application/json"
	if method == "PATCH" {
		contentType = "application/merge-patch+json"
	}
	answer, err := request(ctx, k.client, method, apiServer+path, "admin", contentType, body)
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(answer, out)
}

// request makes one request, without retries.
func request(ctx context.Context, client *http.Client, method, url, token, contentType string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", contentType)
	res, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, url, res.Status, answer)
	}
	return answer, err
}

// endpoints returns the addresses to which a Service leads.
func (k *controlPlane) endpoints(ctx context.Context, service string) (addresses []string, err error) {
	var list struct {
		Items []struct {
			Endpoints []struct {
				Addresses  []string
				Conditions struct{ Ready bool }
			}
		}
	}
	err = k.call(ctx, "GET", "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices?labelSelector=kubernetes.io/service-name="+service, nil, &list)
	for _, slice := range list.Items {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready {
				addresses = append(addresses, e.Addresses...)
			}
		}
	}
	return addresses, err
}
