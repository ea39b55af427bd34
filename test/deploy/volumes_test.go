//go:build linux && deploy

package deploy

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// volume has the fields of a pod's volume that the kubelet reads.
type volume struct {
	Name                  string
	PersistentVolumeClaim struct{ ClaimName string }
	Secret                struct {
		SecretName  string
		DefaultMode os.FileMode
		Items       []struct{ Key, Path string }
	}
}

// mount prepares a pod's volumes, and returns its arguments with their paths and variables filled in.
func (l *kubelet) mount(ctx context.Context, p pod) ([]string, error) {
	container := p.Spec.Containers[0]
	dirs := map[string]string{}
	for _, v := range p.Spec.Volumes {
		dir, err := l.provide(ctx, p, v)
		if err != nil {
			return nil, err
		}
		dirs[v.Name] = dir
	}
	variables := map[string][]byte{}
	for _, from := range container.EnvFrom {
		data, err := l.secret(ctx, from.SecretRef.Name)
		if err != nil {
			return nil, err
		}
		maps.Copy(variables, data)
	}
	var args []string
	for _, arg := range container.Args {
		for _, m := range container.VolumeMounts {
			if flag, rest, ok := strings.Cut(arg, "="+m.MountPath); ok {
				arg = flag + "=" + filepath.Join(dirs[m.Name], rest)
				break
			}
		}
		args = append(args, expandVariables(arg, variables))
	}
	return args, nil
}

// provide returns a volume's directory. That of a claim lasts as long as the claim, and any other as long as the pod.
func (l *kubelet) provide(ctx context.Context, p pod, v volume) (string, error) {
	dir := filepath.Join(l.dir, p.Metadata.UID, v.Name)
	if name := v.PersistentVolumeClaim.ClaimName; name != "" {
		var claim struct{ Metadata struct{ UID string } }
		if err := l.call(ctx, "GET", "/api/v1/namespaces/default/persistentvolumeclaims/"+name, nil, &claim); err != nil {
			return "", err
		}
		dir = filepath.Join(l.dir, claim.Metadata.UID)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil || v.Secret.SecretName == "" {
		return dir, err
	}
	return dir, l.writeSecret(ctx, v, dir)
}

func (l *kubelet) writeSecret(ctx context.Context, v volume, dir string) error {
	data, err := l.secret(ctx, v.Secret.SecretName)
	if err != nil {
		return err
	}
	files := data
	if len(v.Secret.Items) > 0 {
		files = map[string][]byte{}
	}
	for _, item := range v.Secret.Items {
		if data[item.Key] == nil {
			return fmt.Errorf("%s lacks the key %s", v.Secret.SecretName, item.Key)
		}
		files[item.Path] = data[item.Key]
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, v.Secret.DefaultMode); err != nil {
			return err
		}
	}
	return nil
}

func (l *kubelet) secret(ctx context.Context, name string) (map[string][]byte, error) {
	var secret struct{ Data map[string][]byte }
	err := l.call(ctx, "GET", "/api/v1/namespaces/default/secrets/"+name, nil, &secret)
	return secret.Data, err
}

// expandVariables replaces $(NAME) with a variable, and $$ with $, as Kubernetes does in a container's arguments.
func expandVariables(arg string, variables map[string][]byte) string {
	pairs := []string{"$$", "$"}
	for name, value := range variables {
		pairs = append(pairs, "$("+name+")", string(value))
	}
	return strings.NewReplacer(pairs...).Replace(arg)
}
