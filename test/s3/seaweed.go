package s3

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// Seaweed reports whether the server is SeaweedFS.
func Seaweed() bool { return os.Getenv("EXONODE_S3_SERVER") == "seaweedfs" }

func (s *Server) seaweed(dir string) *exec.Cmd {
	args := []string{
		"-logtostderr", "server", "-dir=" + dir, "-ip=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-volume.max=1000", "-volume.minFreeSpace=0", "-master.volumeSizeLimitMB=1000",
		"-s3", "-s3.port.iceberg=0", "-s3.iam.readOnly=false",
		"-filer.saveToFilerLimit=200", // or else the server can't read the file of seaweedAwaitReload
		"-s3.localSocket=" + filepath.Join(dir, "s3"), "-filer.localSocket=" + filepath.Join(dir, "filer"),
	}
	ports := s.ports(8)
	for i, service := range []string{"s3", "master", "volume", "filer"} {
		args = append(args, fmt.Sprintf("-%s.port=%s", service, ports[2*i]), fmt.Sprintf("-%s.port.grpc=%s", service, ports[2*i+1]))
	}
	s.filer = "127.0.0.1:" + ports[6]
	cmd := exec.Command(Tool(s.t, "weed"), args...)
	cmd.Dir = dir
	cmd.Env = []string{"HOME=" + dir, "AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey}
	return cmd
}

// seaweedReady writes to two buckets. In its first 15 seconds, the server answers, but stalls the writes to a second bucket.
func (s *Server) seaweedReady() bool {
	ctx := context.Background()
	r, err := http.Get("http://" + s.direct + "/status")
	if err != nil || r.Body.Close() != nil {
		return false
	}
	for _, bucket := range []string{"ready-1", "ready-2"} { // the server creates them
		if _, err := s.Client.PutObject(ctx, bucket, "x", strings.NewReader("x"), 1, minio.PutObjectOptions{}); err != nil {
			return false
		}
	}
	return true
}

// seaweedRestrict creates a user with a policy, and with the further permissions that docs/run/BUCKETS.md names for SeaweedFS.
func (s *Server) seaweedRestrict(t testing.TB, policy string) {
	t.Helper()
	policy = strings.NewReplacer(
		`"s3:PutObject"`, `"s3:PutObject","s3:CreateMultipartUpload","s3:UploadPart","s3:CompleteMultipartUpload"`,
		`"s3:GetObjectRetention"`, `"s3:GetObjectRetention","s3:GetObjectVersion"`,
	).Replace(policy)
	user := fmt.Sprint("user", s.buckets.Add(1))
	iam := func(action string, form url.Values) string {
		t.Helper()
		form.Set("Action", action)
		form.Set("UserName", user)
		r, err := http.NewRequest(http.MethodPost, "http://"+s.direct+"/", strings.NewReader(form.Encode()))
		s.must(err)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		r.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(form.Encode()))))
		answer, err := http.DefaultClient.Do(signer.SignV4(*r, AccessKey, SecretKey, "", region))
		s.must(err)
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body)
		if answer.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s", action, text)
		}
		return string(text)
	}
	iam("CreateUser", url.Values{})
	iam("CreatePolicy", url.Values{"PolicyName": {user}, "PolicyDocument": {policy}})
	iam("AttachUserPolicy", url.Values{"PolicyArn": {"arn:aws:iam:::policy/" + user}})
	keys := iam("CreateAccessKey", url.Values{})
	for variable, element := range map[string]string{"AWS_ACCESS_KEY_ID": "<AccessKeyId>", "AWS_SECRET_ACCESS_KEY": "<SecretAccessKey>"} {
		_, value, _ := strings.Cut(keys, element)
		value, _, _ = strings.Cut(value, "<")
		t.Setenv(variable, value)
	}
	s.seaweedAwaitReload(t, "after"+user)
}

// seaweedAwaitReload waits until the server's users are stable. After each change, SeaweedFS reloads them all in the
// background, and a reload that began earlier can hide a new key for a moment. So this writes a further user directly
// into the server's files, where only such a reload finds it, and waits until that user works.
func (s *Server) seaweedAwaitReload(t testing.TB, user string) {
	t.Helper()
	identity := fmt.Sprintf(`{"name":%[1]q,"credentials":[{"access_key":%[1]q,"secret_key":%q}],"actions":["List"]}`, user, SecretKey)
	file := "http://" + s.filer + "/etc/iam/identities/" + user + ".json"
	r, err := http.NewRequest(http.MethodPut, file, strings.NewReader(identity))
	s.must(err)
	answer, err := http.DefaultClient.Do(r)
	s.must(err)
	s.must(answer.Body.Close())
	if answer.StatusCode != http.StatusCreated {
		t.Fatalf("write the user %s: %s", user, answer.Status)
	}
	client, err := minio.New(s.direct, &minio.Options{Creds: credentials.NewStaticV4(user, SecretKey, ""), Region: region})
	s.must(err)
	tick := time.Tick(50 * time.Millisecond)
	patience := time.After(time.Minute)
	for {
		_, err := client.ListBuckets(t.Context())
		if err == nil {
			return
		}
		select {
		case <-tick:
		case <-patience:
			t.Fatalf("the server hasn't loaded the user %s: %v", user, err)
		}
	}
}
