package main

import (
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"strings"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// imageUser is the user and group that the image runs as. deploy/helm/values.yaml has the same number.
const imageUser = 65532

// image returns a container image for `docker load`. It has no base image: its only layer holds the
// binary, root certificates and empty directories. New volumes take their owner from these. Time zones are in the binary.
func (r release) image(arch string, program file) ([]byte, error) {
	const dir = fs.ModeDir | 0o755
	layer, err := r.tar([]file{
		{name: "etc", mode: dir},
		{name: "etc/exonode", mode: dir, owner: imageUser},
		{name: "etc/ssl", mode: dir},
		{name: "etc/ssl/certs", mode: dir},
		{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, data: rootCertificates()},
		{name: "tmp", mode: fs.ModeDir | fs.ModeSticky | 0o777}, // for verify, and backups on standard input
		{name: "usr", mode: dir},
		{name: "usr/bin", mode: dir},
		{name: "usr/bin/exonode", mode: program.mode, data: program.data},
		{name: "var", mode: dir},
		{name: "var/lib", mode: dir},
		{name: "var/lib/exonode", mode: fs.ModeDir | 0o700, owner: imageUser},
		{name: "var/tmp", mode: fs.ModeDir | fs.ModeSticky | 0o777}, // the same, if /tmp is in memory
	})
	if err != nil {
		return nil, err
	}
	type object = map[string]any
	config, err := json.Marshal(object{
		"os": "linux", "architecture": arch, "created": r.time,
		"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
		"config": object{
			"User":         fmt.Sprintf("%d:%d", imageUser, imageUser),
			"Entrypoint":   []string{"/usr/bin/exonode"},
			"Env":          []string{"PATH=/usr/bin"},
			"WorkingDir":   "/etc/exonode",
			"ExposedPorts": map[string]struct{}{"7480/tcp": {}, "7481/tcp": {}, "7481/udp": {}, "7482/tcp": {}},
			"Labels":       object{"org.opencontainers.image.version": r.version, "org.opencontainers.image.revision": r.commit},
		},
	})
	if err != nil {
		return nil, err
	}
	configName := fmt.Sprintf("%x.json", sha256.Sum256(config))
	manifest, err := json.Marshal([]object{{"Config": configName, "Layers": []string{"layer.tar"}, "RepoTags": []string{r.imageTag()}}})
	if err != nil {
		return nil, err
	}
	return r.tarGzip([]file{
		{name: "manifest.json", mode: 0o644, data: manifest},
		{name: configName, mode: 0o644, data: config},
		{name: "layer.tar", mode: 0o644, data: layer},
	})
}

func (r release) imageTag() string { return "exonode:" + strings.ReplaceAll(r.version, "+", "_") }

// rootCertificates returns Mozilla's root certificates in PEM. It omits those that Mozilla trusts only
// with constraints, which PEM can't express.
func rootCertificates() (text []byte) {
	for root := range bundle.Roots() {
		if root.Constraint == nil {
			text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
		}
	}
	return text
}
