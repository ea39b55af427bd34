package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/exonode/exonode/internal/network/outbound"
)

var errNoCredentials = errors.New("no credentials for S3: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
	"put them in ~/.aws/credentials, or give this machine a role")

// keyring looks for credentials in the order of the AWS SDKs. Unlike the library's chain, it reports a
// source that is configured but broken, and never falls back to anonymous requests.
//
// credentials.Credentials serialises the calls.
type keyring struct {
	route   route
	client  *http.Client // for STS and SSO
	current credentials.Provider
	// last has the credentials that were found last, so that errors can leave them out. It is nil if none were ever found.
	last atomic.Pointer[credentials.Value]
}

// IsExpired is always true for keys from a file, so each request rereads the file.
func (k *keyring) IsExpired() bool { return k.current == nil || k.current.IsExpired() }

func (k *keyring) Retrieve() (credentials.Value, error) {
	return k.RetrieveWithCredContext(&credentials.CredContext{})
}

func (k *keyring) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	k.current = nil
	cc = &credentials.CredContext{Client: k.client, Context: cc.Context} // the library's client leads only to the store
	try := func(p credentials.Provider) (credentials.Value, error) {
		v, err := p.RetrieveWithCredContext(cc)
		if err == nil && (v.AccessKeyID == "" || v.SecretAccessKey == "") {
			return v, errNoKeys
		} else if err == nil {
			k.current = p
			k.last.Store(&v)
		}
		return v, err
	}
	// Errors are formatted with %v, since a missing file must not look like a missing object.
	role := func(what string, p *credentials.IAM) (credentials.Value, error) {
		v, err := try(p)
		if err != nil {
			return v, fmt.Errorf("%s: %v", what, err)
		}
		return v, nil
	}

	if v, err := try(&credentials.EnvAWS{}); err == nil {
		return v, nil
	} else if v.AccessKeyID != "" || v.SecretAccessKey != "" {
		return credentials.Value{}, errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set: set both")
	}
	if v, err := try(&credentials.EnvMinio{}); err == nil {
		return v, nil
	}
	if os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "" {
		sts, err := k.route.sts()
		if err != nil {
			return credentials.Value{}, fmt.Errorf("exchange AWS_WEB_IDENTITY_TOKEN_FILE for credentials: %w", err)
		}
		return role("exchange AWS_WEB_IDENTITY_TOKEN_FILE for credentials", &credentials.IAM{Endpoint: sts})
	}
	v, err := try(&credentials.FileAWSCredentials{})
	if err == nil {
		return v, nil
	} else if err := profileError(err); err != nil {
		return v, err
	}
	direct := outbound.New(func(s *http.Transport) {
		s.Proxy = nil
		s.DisableKeepAlives = true
	})
	local := &http.Client{Timeout: 5 * time.Second, Transport: direct, CheckRedirect: stay}
	if os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "" || os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "" {
		return role("get the credentials of the container's role", &credentials.IAM{Client: local})
	}
	if strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return credentials.Value{}, errNoCredentials
	}
	metadata := strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	return role(errNoCredentials.Error()+"; asking for an instance role failed", &credentials.IAM{Client: local, Endpoint: metadata})
}

var errNoKeys = errors.New("found no keys")

// profileError explains why the shared files gave no credentials. It returns nil if they just have
// none, and the user asked for no profile.
func profileError(err error) error {
	profile := os.Getenv("AWS_PROFILE")
	text := err.Error()
	_, unreadable := errors.AsType[*fs.PathError](err)
	// A service with ProtectHome may not look into its home directory.
	hidden := errors.Is(err, fs.ErrPermission) && os.Getenv("AWS_SHARED_CREDENTIALS_FILE") == ""
	_, homeless := os.UserHomeDir()
	absent := err == errNoKeys || errors.Is(err, fs.ErrNotExist) || strings.HasPrefix(text, "section ") ||
		homeless != nil && text == homeless.Error()
	switch {
	case profile == "" && (absent || hidden):
		return nil
	case err == errNoKeys:
		text = "it has neither keys nor credential_process, and role_arn is not supported"
	case !absent && !unreadable && !strings.HasPrefix(text, "profile "):
		// The parser's errors quote lines, which may be secret.
		text = "a file has a syntax error, or the profile's credential_process or SSO sign-in failed"
	}
	return fmt.Errorf("read the AWS profile %q from the shared credentials and config files: %s", cmp.Or(profile, "default"), text)
}
