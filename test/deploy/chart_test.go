//go:build linux && deploy

package deploy

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/exonode/exonode/test/kit/level"
)

const (
	chart = "../../deploy/helm"
	// allParts has the values that turn on every optional part.
	allParts = `{tlsSecret: own, standby: {enabled: true}, alerts: {enabled: true}, backup: {enabled: true, location: /backups, recipients: [age1a]}}`
)

func needKubernetes(t *testing.T) {
	if *kubernetes == "" {
		t.Skip("run .ci/nightly kubernetes")
	}
}

// offline prepares a program that finds helm, but no API server.
func offline(t *testing.T, program string, args ...string) *exec.Cmd {
	needKubernetes(t)
	cmd := exec.Command(program, args...)
	cmd.Env = []string{"HOME=" + t.TempDir(), "PATH=" + *kubernetes + ":" + os.Getenv("PATH")}
	return cmd
}

// helmWith prepares a command of helm for the chart with all its parts, and with further values.
func helmWith(t *testing.T, values string, args ...string) *exec.Cmd {
	base := filepath.Join(t.TempDir(), "values.yaml")
	must(t, os.WriteFile(base, []byte(allParts), 0o600))
	cmd := offline(t, filepath.Join(*kubernetes, "helm"), append(args, chart, "--values", base, "--values", "-")...)
	cmd.Stdin = strings.NewReader(values)
	return cmd
}

// render returns the objects of a release, by keys such as Service/exonode.
func render(t *testing.T, release, values string) object {
	t.Helper()
	decoder := yaml.NewDecoder(bytes.NewReader(output(t, helmWith(t, values, "template", release))))
	objects := object{}
	for {
		var o object
		err := decoder.Decode(&o)
		if errors.Is(err, io.EOF) {
			return objects
		}
		must(t, err)
		objects[o["kind"].(string)+"/"+at(o, "metadata.name").(string)] = o
	}
}

// at follows a path of keys and indexes. It returns nil if there is no such value.
func at(value any, path string) any {
	for step := range strings.SplitSeq(path, ".") {
		fields, _ := value.(object)
		list, _ := value.([]any)
		value = fields[step]
		if i, err := strconv.Atoi(step); err == nil && i < len(list) {
			value = list[i]
		}
	}
	return value
}

func TestChartGivesTheManifest(t *testing.T) {
	level.Nightly(t, "kubernetes")
	want := output(t, offline(t, "../../scripts/manifest.sh"))
	if diff := cmp.Diff(string(readFile(t, "../../deploy/kubernetes.yaml")), string(want)); diff != "" {
		t.Errorf("deploy/kubernetes.yaml is stale: run make manifest\n%s", diff)
	}
}

func TestChartPassesLint(t *testing.T) {
	level.Nightly(t, "kubernetes")
	output(t, helmWith(t, "", "lint", "--strict"))
}

func TestChartKeepsSettingsIntact(t *testing.T) {
	level.Nightly(t, "kubernetes")
	const awkward = " a: \"b\" #c, 'd' \\ $(E) $$ {{ f }} <no value> é\n---\n"
	objects := render(t, "exonode", `
settings: {archive: "off", bootstrap-expect: 0, hold-rules: true, local-window: 90d, log-format: null, seeds: [a, "b:1"],
  snapshot-bytes: 68719476736, future: [0.5, "007", ""], witness-name: `+strconv.Quote(awkward)+`}
standby: {settings: {hold-rules: false, future: [], witness-name: null}}
backup: {settings: {keep: null, every: 5m}}`)
	for name, want := range map[string][]string{
		"StatefulSet/exonode": {
			"--archive=off", "--bootstrap-expect=0", "--future=0.5", "--future=007", "--future=", "--hold-rules=true", "--local-window=90d",
			"--seeds=a", "--seeds=b:1", "--snapshot-bytes=68719476736", "--witness-name=" + awkward,
		},
		"StatefulSet/exonode-standby": {"--standby", "--hold-rules=false", "--seeds=a", "--seeds=b:1", "--snapshot-bytes=68719476736"},
		"Deployment/exonode-backup":   {"follow", "/backups", "--recipient=age1a", "--addr=exonode:7482", "--every=5m"},
	} {
		var got []string
		for _, arg := range at(objects, name+".spec.template.spec.containers.0.args").([]any)[1:] {
			got = append(got, expandVariables(arg.(string), map[string][]byte{"E": []byte("expanded")}))
		}
		fixed := func(arg string) bool { return strings.Contains(arg, "=/") || strings.HasPrefix(arg, "--api-listen") }
		if diff := cmp.Diff(want, slices.DeleteFunc(got, fixed)); diff != "" {
			t.Errorf("the arguments of %s (-want +got):\n%s", name, diff)
		}
	}
}

// Deleting the last line under `settings:` leaves null, for which Helm drops the defaults in values.yaml.
func TestChartTakesEmptySettings(t *testing.T) {
	level.Nightly(t, "kubernetes")
	if diff := cmp.Diff(render(t, "exonode", ""), render(t, "exonode", "settings:")); diff != "" {
		t.Errorf("an empty key changes the pods:\n%s", diff)
	}
}

func TestChartShapesPods(t *testing.T) {
	level.Nightly(t, "kubernetes")
	const (
		voter   = "StatefulSet/exonode.spec.template.spec."
		standby = "StatefulSet/exonode-standby.spec.template.spec."
		backup  = "Deployment/exonode-backup.spec.template.spec."
		claim   = ".spec.volumeClaimTemplates.0.spec."
	)
	for values, fields := range map[string]object{
		"spread: zones":  {voter + "topologySpreadConstraints.0.minDomains": 3, standby + "topologySpreadConstraints": nil},
		"spread: none":   {voter + "affinity": nil, standby + "affinity": nil},
		"replicas: 0":    {"StatefulSet/exonode.spec.replicas": 0, "StatefulSet/exonode-standby.spec.replicas": 1},
		"tlsSecret: '1'": {voter + "volumes.1.secret.secretName": "1", "Secret/1": nil},
		"tlsSecret: own": {voter + "containers.0.args.6": "--tls-ca=/etc/exonode/tls/ca.crt"},
		"tlsSecret: ''": {
			voter + "volumes.1.name": "tmp", "Secret/exonode-tls": nil,
			backup + "volumes.1.secret.secretName": "exonode-cluster", backup + "volumes.1.secret.items.1": nil,
			"PodMonitor/exonode.spec.podMetricsEndpoints.0.tlsConfig.serverName": "exonode.default.svc",
		},
		"service: {type: NodePort}":        {"Service/exonode.spec.type": "NodePort"},
		"imagePullSecrets: [{name: a}]":    {voter + "imagePullSecrets.0.name": "a", backup + "imagePullSecrets.0.name": "a"},
		"podSecurityContext: {fsGroup: ~}": {voter + "securityContext.fsGroup": nil, voter + "securityContext.runAsUser": 65532},
		"standby: {enabled: false}":        {"ConfigMap/exonode-recover": nil},
		"pod: {nodeSelector: {site: a}, serviceAccountName: b, volumes: [{name: c}], volumeMounts: [{name: c}]}": {
			voter + "nodeSelector.site": "a", standby + "nodeSelector": nil,
			standby + "serviceAccountName": "b", backup + "serviceAccountName": nil,
			standby + "volumes.3.name": "c", standby + "containers.0.volumeMounts.4.name": "c",
		},
		"{storage: {className: a}, standby: {storage: {size: 1Ti}}}": {
			"StatefulSet/exonode" + claim + "resources.requests.storage":         "20Gi",
			"StatefulSet/exonode-standby" + claim + "resources.requests.storage": "1Ti",
			"StatefulSet/exonode-standby" + claim + "storageClassName":           "a",
		},
	} {
		objects := render(t, "exonode", values)
		for path, want := range fields {
			if got := at(objects, path); got != want {
				t.Errorf("with %s, %s is %v, want %v", values, path, got, want)
			}
		}
	}
}

func TestChartLeadsVotersToTheStandby(t *testing.T) {
	level.Nightly(t, "kubernetes")
	for values, want := range map[string]bool{"standby: {enabled: true}": true, "standby: {enabled: false}": false} {
		args := at(render(t, "shop", values), "StatefulSet/shop-exonode.spec.template.spec.containers.0.args").([]any)
		if got := slices.Contains(args, any("--seeds=shop-exonode-standby")); got != want {
			t.Errorf("with %s, the voters have the arguments %q", values, args)
		}
	}
}

// recoverPod returns the pod for the takeover.
func recoverPod(t *testing.T, objects object, name string) (pod object) {
	t.Helper()
	text, _ := at(objects, "ConfigMap/"+name+"-recover.data.pod").(string)
	must(t, yaml.Unmarshal([]byte(text), &pod))
	return pod
}

// The pod for the takeover must run where the standby does, and leave the volume's owners and modes as they are.
func TestChartRendersTheTakeover(t *testing.T) {
	level.Nightly(t, "kubernetes")
	objects := render(t, "shop", `
imagePullSecrets: [{name: a}]
pod: {nodeSelector: {site: east}, tolerations: [{key: b}], serviceAccountName: c}
standby: {pod: {nodeSelector: {site: west}, nodeAffinity: {d: e}}}`)
	pod := recoverPod(t, objects, "shop-exonode")
	standby := at(objects, "StatefulSet/shop-exonode-standby.spec.template")
	for _, path := range []string{
		"securityContext", "imagePullSecrets", "nodeSelector", "affinity.nodeAffinity", "tolerations", "serviceAccountName",
		"containers.0.image", "containers.0.resources", "containers.0.securityContext",
	} {
		want := at(standby, "spec."+path)
		if diff := cmp.Diff(want, at(pod, "spec."+path)); want == nil || diff != "" {
			t.Errorf("%s differs from the standby's, or is missing:\n%s", path, diff)
		}
	}
	if claim := at(pod, "spec.volumes.0.persistentVolumeClaim.claimName"); claim != "data-shop-exonode-standby-0" {
		t.Errorf("the pod mounts %v", claim)
	}
}

func TestChartLeavesIDsToThePlatformAsASubchart(t *testing.T) {
	level.Nightly(t, "kubernetes")
	parent := t.TempDir()
	must(t, os.CopyFS(filepath.Join(parent, "charts", "exonode"), os.DirFS(chart)))
	must(t, os.WriteFile(filepath.Join(parent, "Chart.yaml"), []byte("{apiVersion: v2, name: shop, version: 1.0.0}"), 0o600))
	values := "exonode: " + allParts
	must(t, os.WriteFile(filepath.Join(parent, "values.yaml"), []byte(values), 0o600))
	out := string(output(t, offline(t, filepath.Join(*kubernetes, "helm"), "template", "shop", parent, "--set", "exonode.platformAssignsIDs=true")))
	for _, field := range []string{"runAsUser:", "runAsGroup:", "fsGroup:"} {
		if strings.Contains(out, field) {
			t.Errorf("a pod has %s", field)
		}
	}
	if pods := strings.Count(out, "fsGroupChangePolicy: OnRootMismatch"); pods != 4 {
		t.Errorf("%d pods keep their files' modes, want the voters, the standby, the backup and the takeover", pods)
	}
}

func TestChartRefusesMistakes(t *testing.T) {
	level.Nightly(t, "kubernetes")
	for values, want := range map[string]string{
		"replica: 3":                         "replica",
		"replicas: three":                    "replicas",
		"spread: zone":                       "zones",
		"storage: {size: 20GB}":              "size",
		"standby: {enabled: 'false'}":        "enabled",
		"standby: {pod: {nodeselector: {}}}": "nodeselector",
		"settings: {forward: {a: b}}":        "forward",
		"settings: {logLevel: debug}":        "write logLevel like a flag",
		"settings: {data-dir: /tmp}":         "remove data-dir",
		"settings: {archive: off}":           "with quotes",
		"settings: {private-metrics: true}":  "set alerts.tokenSecret",
		"backup: {location: ''}":             "set backup.location",
		"backup: {recipients: []}":           "set backup.recipients",
		"backup: {recipients: [backup.pub]}": "recipients",
		"alerts: {omit: [Typo]}":             "no alert is called Typo",
		"fullnameOverride: a.b":              "at most 44",
	} {
		out, err := helmWith(t, values, "template", "exonode").CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("with %s, want an error with %q, got %v: %.300s", values, want, err, out)
		}
	}
}

func TestChartKeepsReleasesApart(t *testing.T) {
	level.Nightly(t, "kubernetes")
	first := render(t, "exonode", "")
	if diff := cmp.Diff(first, render(t, "exonode", "")); diff != "" {
		t.Errorf("two renderings differ:\n%s", diff)
	}
	for name := range render(t, "shop", "") {
		if first[name] != nil {
			t.Errorf("both releases have %s", name)
		}
	}
}

func TestChartScopesAlerts(t *testing.T) {
	level.Nightly(t, "kubernetes")
	const job = "default/shop-exonode"
	var source object
	must(t, yaml.Unmarshal(readFile(t, "../../deploy/monitoring/alerts.yaml"), &source))
	want := at(source, "groups.0.rules").([]any)[1:]
	objects := render(t, "shop", "alerts: {omit: [ExonodeNodeDown]}")
	got := at(objects, "PrometheusRule/shop-exonode.spec.groups.0.rules").([]any)
	if len(got) != len(want) {
		t.Fatalf("got %d rules, want %d", len(got), len(want))
	}
	for i, rule := range got {
		expr := at(rule, "expr").(string)
		if !strings.Contains(expr, job) || strings.Contains(expr, `"exonode"`) || at(rule, "labels.job") != job {
			t.Errorf("this rule isn't limited to the release: %v", rule)
		}
		if strings.ReplaceAll(expr, job, "exonode") != at(want[i], "expr") || at(rule, "annotations.summary") != at(want[i], "annotations.summary") {
			t.Errorf("got the rule %v, want %v", rule, want[i])
		}
	}
	if scraped := at(objects, "PodMonitor/shop-exonode.spec.podMetricsEndpoints.0.relabelings.0.replacement"); scraped != job {
		t.Errorf("the pods are scraped as the job %v, want %s", scraped, job)
	}
}
