//go:build linux && deploy

package deploy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/exonode/exonode/test/kit/level"
)

// asAnn has the flags with which commands reach the guide's cluster.
const asAnn = " --tls-ca ca.crt --token-file credentials/ann.token"

// helmGuide follows docs/run/kubernetes.md.
type helmGuide struct {
	*kubelet
	values string
}

// TestHelm takes one release through its life, with the guide's commands and values.
func TestHelm(t *testing.T) {
	level.Nightly(t, "kubernetes")
	needKubernetes(t)
	g := &helmGuide{kubelet: newKubelet(newControlPlane(t))}
	began := time.Now()
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"prepared Kubernetes", g.prepare},
		{"installed the chart", g.install},
		{"added the backup, the alerts and the standby", g.addParts},
		{"ran a second release", g.runSecondRelease},
		{"changed the settings", g.changeSettings},
		{"rolled a wrong setting back", g.rollBack},
		{"replaced a volume", g.replaceVolume},
		{"installed again over the volumes", g.reinstall},
		{"let the standby take over", g.takeOver},
		{"made it a standby again", g.renewStandby},
		{"restored the backup", g.restore},
		{"replaced the authority", g.replaceAuthority},
		{"kept the certificate of a cluster without an authority", g.keepIssuedCertificate},
	} {
		step.run()
		t.Logf("%3.0fs: %s", time.Since(began).Seconds(), step.name)
	}
}

func (g *helmGuide) prepare() {
	deploy, err := filepath.Abs("../../deploy")
	must(g.t, err)
	must(g.t, os.CopyFS(filepath.Join(g.dir, "deploy"), os.DirFS(deploy)))
	must(g.t, g.host.UseDNS(g.host.Addr()))
	g.sh("kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
	// These stand in for the Prometheus Operator's definitions, and accept any fields.
	for _, kind := range []string{"PodMonitor", "PrometheusRule"} {
		g.write("crd.yaml", fmt.Sprintf(`apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[1]ss.monitoring.coreos.com}
spec: {group: monitoring.coreos.com, scope: Namespaced, names: {plural: %[1]ss, kind: %[2]s}, versions: [
  {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}`,
			strings.ToLower(kind), kind))
		g.sh("kubectl create -f crd.yaml")
	}
}

func (g *helmGuide) install() {
	if _, err := g.shell("helm install exonode deploy/helm"); !strings.Contains(fmt.Sprint(err), "kubectl create secret generic exonode-cluster") {
		g.t.Fatalf("an installation without the cluster file: %v", err)
	}
	g.addValues(g.block("spread:"))
	g.sh(g.block("helm install"))
	g.await(g.block("exonode status"), "It keeps working if a node fails")
	g.callWith("ca.crt", "credentials/ci.token")
	g.submit("exonode", "first-event")
}

// addParts turns on the optional parts. Only the standby may restart the voters. A directory stands in for the bucket.
func (g *helmGuide) addParts() {
	key, err := age.GenerateX25519Identity()
	must(g.t, err)
	g.write("backup.key", key.String()+"\n")
	g.write("backup.env", "AWS_ACCESS_KEY_ID=unused\n")
	g.sh("cp credentials/cho.token backup.token")
	g.sh(g.block("--from-env-file"))
	backup := regexp.MustCompile(`s3://\S+`).ReplaceAllLiteralString(g.block("recipients:"), filepath.Join(g.dir, "backups"))
	g.addValues(strings.Replace(backup, "age1...", key.Recipient().String(), 1))
	g.addValues(g.block("alerts:"))
	g.unchanged("pods exonode-0 exonode-1 exonode-2", func() { g.sh(g.block("helm upgrade")) })
	g.addValues(g.block("standby:"))
	g.sh(g.block("helm upgrade"))

	g.await("exonode backup verify backups --identity backup.key; ls backups/*/data/*", ".age")
	g.awaitStandby()
	g.sh("kubectl get podmonitor/exonode prometheusrule/exonode")
}

func (g *helmGuide) runSecondRelease() {
	g.sh(`exonode init --principals --out shop.json --credentials shop
kubectl create secret generic shop-exonode-cluster --from-file=cluster.json=shop.json
helm install shop deploy/helm --set replicas=1,spread=none
kubectl get secret shop-exonode-tls -o 'jsonpath={.data.ca\.crt}' | base64 -d > shop.crt`)
	g.await("exonode status --addr shop-exonode.default.svc:7482 --tls-ca shop.crt --token-file shop/operator.token", "shop-exonode-0")
	for service, want := range map[string]int{"exonode": 3, "exonode-peers": 3, "exonode-standby": 1, "shop-exonode": 1, "shop-exonode-peers": 1} {
		if got, err := g.endpoints(g.t.Context(), service); err != nil || len(got) != want {
			g.t.Errorf("Service %s leads to %q (%v), want %d pods", service, got, err, want)
		}
	}
	g.sh("helm uninstall shop")
}

func (g *helmGuide) changeSettings() {
	g.addValues(g.block("max-payload:"))
	g.unchanged("secrets exonode-cluster exonode-tls", func() {
		fewest := g.underLoad("a change of settings", func() { g.sh(g.block("helm upgrade")) })
		if fewest != 2 {
			g.t.Errorf("at worst, %d voters were ready, want 2", fewest)
		}
	})
	args := g.sh("kubectl get pods -o 'jsonpath={..containers[0].args}'")
	if strings.Count(args, `"--max-payload=2097152"`) != 4 {
		g.t.Errorf("want the new setting on all four nodes: %s", args)
	}
	g.awaitStandby()
}

func (g *helmGuide) rollBack() {
	g.unchanged("pods exonode-0 exonode-1", func() {
		g.sh("helm upgrade exonode deploy/helm --values values.yaml --set settings.max-paylod=1")
		g.await("cat exonode-2.log", "max-paylod")
		g.await("cat exonode-standby-0.log", "max-paylod")
		g.broken.Store("exonode-2", true) // or the kubelet would report their exits
		g.broken.Store("exonode-standby-0", true)
		g.submit("exonode", "despite-a-mistake")
		g.replacePods("exonode-2 exonode-standby-0", g.block("helm rollback"))
		g.broken.Clear()
		g.awaitEndpoints(3)
		g.awaitStandby()
	})
}

func (g *helmGuide) replaceVolume() {
	g.underLoad("the replacement of a volume", func() {
		g.replacePods("exonode-1", "kubectl delete pvc/data-exonode-1 pod/exonode-1 --wait=false")
		g.awaitEndpoints(3)
		g.awaitVoters(3)
	})
}

func (g *helmGuide) reinstall() {
	g.unchanged("secrets exonode-cluster exonode-tls", func() {
		g.sh("helm uninstall exonode; kubectl wait pods --all --for=delete --timeout=1m")
		g.sh("helm install exonode deploy/helm --values values.yaml --wait")
	})
	g.awaitEvent("first-event")
	g.awaitStandby()
}

func (g *helmGuide) takeOver() {
	for i := range 3 {
		g.broken.Store(fmt.Sprint("exonode-", i), true)
	}
	// The simulated kubelet serves no logs.
	g.sh(strings.Replace(g.block("kubectl create -f recover.yaml"), "kubectl logs exonode-recover", "", 1))
	g.await("exonode ready --addr exonode-standby:7482"+asAnn, "ready")
	g.submit("exonode-standby", "after-the-takeover")

	g.broken.Clear()
	g.sh(`kubectl delete pvc data-exonode-{0,1,2}
helm upgrade exonode deploy/helm --values values.yaml --force-conflicts --wait --set settings.bootstrap-expect=0`)
	g.awaitEvent("first-event")
	g.awaitEvent("after-the-takeover")
}

// renewStandby leaves no voter outside the StatefulSet that restarts one pod at a time.
func (g *helmGuide) renewStandby() {
	g.awaitVoters(4)
	_, err := g.shell(g.block("cluster remove"))
	approve := regexp.MustCompile(`exonode request approve \d+`).FindString(fmt.Sprint(err))
	if approve == "" {
		g.t.Fatalf("the removal asked for no approval: %v", err)
	}
	g.sh(approve + " --yes --tls-ca ca.crt --token-file credentials/bob.token --key-file credentials/bob.key")
	g.awaitVoters(3)
	g.broken.Store("exonode-standby-0", true) // or the kubelet would report its exit
	g.replacePods("exonode-standby-0", g.block("kubectl delete pvc/"))
	g.broken.Clear()
	g.awaitStandby()
	g.awaitVoters(3)
}

func (g *helmGuide) restore() {
	g.write("claim.yaml", `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-exonode-0},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 20Gi}}}}`)
	args := fmt.Sprintf("args: [restore, %[1]s/backups, --identity=%[1]s/backup.key, --cluster=%[1]s/cluster.json, --data-dir=/var/lib/exonode/data]", g.dir)
	pod := regexp.MustCompile(`args: .*`).ReplaceAllLiteralString(g.sh("cat recover.yaml"), args)
	pod = strings.Replace(pod, "mountPath: /tmp", "mountPath: /unused", 1) // it would hide the test's directory
	g.write("restore.yaml", strings.Replace(pod, "data-exonode-standby-0", "data-exonode-0", 1))
	g.sh(`helm uninstall exonode
kubectl wait pods --all --for=delete --timeout=1m
kubectl delete pvc --all
kubectl create -f claim.yaml -f restore.yaml
kubectl wait pod/exonode-recover '--for=jsonpath={.status.phase}=Succeeded'
kubectl delete pod exonode-recover
helm install exonode deploy/helm --values values.yaml --wait`)
	g.awaitVoters(3)
	g.awaitEvent("first-event")
}

// replaceAuthority checks only the Secret, since the kubelet doesn't update the files of running pods.
func (g *helmGuide) replaceAuthority() {
	g.sh(`exonode cluster rotate-authority
kubectl create secret generic exonode-cluster --from-file=cluster.json=cluster-new.json --dry-run=client -o yaml | kubectl replace -f -
helm upgrade exonode deploy/helm --values values.yaml`)
	got := g.sh(`kubectl get secret exonode-tls -o 'jsonpath={.data.ca\.crt}' | base64 -d`)
	if want := g.sh("exonode cluster authority --cluster cluster-new.json"); got != want || got == g.sh("cat ca.crt") {
		g.t.Errorf("the Secret has %s, want the new authority %s", got, want)
	}
}

// keepIssuedCertificate installs a release as one of 0.5.0 was installed, and later gives it an authority.
func (g *helmGuide) keepIssuedCertificate() {
	g.sh(`jq 'del(.authority) | .format = "exonode-cluster/1"' shop.json > old.json
kubectl create secret generic old-exonode-cluster --from-file=cluster.json=old.json
helm install old deploy/helm --set replicas=0`)
	const get = "kubectl get secret old-exonode-tls -o 'jsonpath={.data.tls\\.key}'"
	const upgrade = "helm upgrade old deploy/helm --set replicas=0"
	first := g.sh(get)
	g.sh("kubectl delete secret old-exonode-tls; " + upgrade)
	second := g.sh(get)
	if first == "" || second == "" || second == first {
		g.t.Error("the chart issued no new certificate")
	}
	g.sh("kubectl create secret generic old-exonode-cluster --from-file=cluster.json=shop.json --dry-run=client -o yaml | kubectl replace -f -; " + upgrade)
	args := g.sh("kubectl get statefulset old-exonode -o 'jsonpath={..args}'")
	if g.sh(get) != second || !strings.Contains(args, "--tls-cert") {
		g.t.Errorf("an existing installation has changed its scheme: %s", args)
	}
}

// block returns the guide's first block of code that contains a text.
func (g *helmGuide) block(text string) string {
	page := string(readFile(g.t, "../../docs/run/kubernetes.md"))
	for _, m := range regexp.MustCompile("(?s)( *)```\\w+(\n.*?)```").FindAllStringSubmatch(page, -1) {
		if strings.Contains(m[2], text) {
			return strings.ReplaceAll(m[2], "\n"+m[1], "\n")
		}
	}
	g.t.Fatalf("the guide has no block with %q", text)
	return ""
}

func (g *helmGuide) write(name, text string) {
	must(g.t, os.WriteFile(filepath.Join(g.dir, name), []byte(text), 0o600))
}

func (g *helmGuide) addValues(text string) {
	g.values += text
	g.write("values.yaml", g.values)
}

// shell runs a script on the control plane's host. EXONODE_ADDR stands in for `kubectl port-forward`.
func (g *helmGuide) shell(script string) (string, error) {
	// The program timeout also ends the script's children.
	cmd := g.onHost("timeout", "3m", "bash", "-eo", "pipefail", "-c", script)
	cmd.Env = append(cmd.Env, "EXONODE_ADDR=exonode:7482", "PATH="+filepath.Dir(*binary)+":"+*kubernetes+":"+os.Getenv("PATH"))
	out, err := try(cmd)
	return string(out), err
}

func (g *helmGuide) sh(script string) string {
	g.t.Helper()
	out, err := g.shell(script)
	must(g.t, err)
	return out
}

// await repeats a script until it succeeds and prints a text.
func (g *helmGuide) await(script, want string) {
	g.t.Helper()
	eventually(g.t, "wait for "+want, func(context.Context) error {
		out, err := g.shell(script)
		if err == nil && !strings.Contains(out, want) {
			return errors.New(out)
		}
		return err
	})
}

// replacePods runs a script that deletes some pods, and waits until they are gone. kubectl's own wait can hang if a
// StatefulSet reuses the name at once (kubernetes/kubernetes#135562).
func (g *helmGuide) replacePods(names, script string) {
	g.t.Helper()
	const uids = " -o 'jsonpath={..metadata.uid}'"
	old := g.sh("kubectl get pods " + names + uids)
	g.sh(script)
	for uid := range strings.FieldsSeq(old) {
		g.await("now=$(kubectl get pods"+uids+"); [[ $now != *"+uid+"* ]]", "")
	}
}

func (g *helmGuide) awaitStandby() {
	g.t.Helper()
	g.await("exonode status"+asAnn, "exonode-standby-0 lacks no entries")
}

func (g *helmGuide) awaitVoters(want int) {
	g.t.Helper()
	g.await("echo voters=$(exonode cluster members -o json"+asAnn+` | grep -o '"suffrage": *"voter"' | wc -l)`, fmt.Sprintf("voters=%d\n", want))
}

func (g *helmGuide) awaitEvent(id string) {
	g.t.Helper()
	g.await("exonode list -o json --id-prefix "+id+asAnn, `"id":"`+id+`"`)
}

func (g *helmGuide) submit(service, id string) {
	g.t.Helper()
	g.sh(`exonode submit --kind artifact.store --data '{"hash":"abc","size":3,"content_type":"text/plain"}' --id ` + id + " --addr " + service + ":7482" + asAnn)
}

// unchanged checks that do neither replaces some objects, nor changes their data.
func (g *helmGuide) unchanged(objects string, do func()) {
	g.t.Helper()
	get := "kubectl get " + objects + " -o 'jsonpath={.items[*].metadata.uid} {.items[*].data}'"
	before := g.sh(get)
	do()
	if g.sh(get) != before {
		g.t.Errorf("the %s have changed", objects)
	}
}
