package bucket

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// ErrFrozen means that an object is in a storage class from which someone must restore it first.
var ErrFrozen = errors.New("the object is in cold storage")

// operation is something that a caller does with a bucket, and the permissions that it needs.
type operation struct{ verb, needs string }

var (
	reading          = operation{"read", "s3:GetObject and s3:ListBucket"}
	listing          = operation{"list", "s3:ListBucket"}
	writing          = operation{"write", "s3:PutObject"}
	locking          = operation{"write and lock", "s3:PutObject, s3:PutObjectRetention and s3:GetBucketObjectLockConfiguration"}
	listingVersions  = operation{"list the versions of", "s3:ListBucketVersions"}
	dropping         = operation{"delete old versions of", "s3:DeleteObjectVersion, and on MinIO s3:DeleteObject"}
	deleting         = operation{"delete", "s3:DeleteObjectVersion or s3:DeleteObject"}
	listingUploads   = operation{"list the unfinished uploads of", "s3:ListBucketMultipartUploads"}
	aborting         = operation{"abort an unfinished upload of", "s3:AbortMultipartUpload"}
	readingLocks     = operation{"read the Object Lock of", "s3:GetBucketObjectLockConfiguration"}
	readingHold      = operation{"read the legal hold of", "s3:GetObjectLegalHold"}
	readingRetention = operation{"read the retention of", "s3:GetObjectRetention"}
	readingRules     = operation{"read the lifecycle rules of", "s3:GetLifecycleConfiguration"}
)

// explain adds the object, the cause and the remedy to an error. It returns nil for nil.
func (s *S3) explain(op operation, name string, err error) error {
	if err == nil {
		return nil
	}
	if answer, ok := errors.AsType[minio.ErrorResponse](err); ok {
		hint, is := s.hint(op, answer)
		err = s.advise(answer, hint, is)
	} else if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		err = fmt.Errorf("%w: set AWS_CA_BUNDLE to the file with the certificate of the server's authority", withoutURL(err))
	} else if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("the server at %s stopped answering: check the server and the network", s.endpoint)
	} else if _, ok := errors.AsType[*net.OpError](err); ok {
		err = fmt.Errorf("%w: check the endpoint %s, the server and the network", withoutURL(err), s.endpoint)
	}
	// The library's own errors can quote an answer at any length.
	return fmt.Errorf("%s s3://%s/%s%s: %.2000w", op.verb, s.bucket, s.prefix, name, err)
}

func withoutURL(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err
	}
	return err
}

// advise returns an error with the server's own reason, and then a hint if there is one. The error wraps is.
func (s *S3) advise(refusal error, hint string, is error) error {
	text := fmt.Sprintf("the server at %s %s; %s", s.endpoint, s.symptom(refusal), hint)
	return likeFile{text: strings.TrimSuffix(text, "; "), is: is}
}

// symptom says what the server did with a request.
func (s *S3) symptom(err error) string {
	answer, ok := errors.AsType[minio.ErrorResponse](err)
	if !ok {
		return fmt.Sprintf("didn't answer (%s)", s.quote(withoutURL(err).Error(), 200))
	}
	text := fmt.Sprintf("answered %s (status %d)", s.quote(answer.Code, 80), answer.StatusCode)
	if answer.Message != "" {
		text += ": " + s.quote(answer.Message, 600) // Amazon names the principal, the action and the resource before the cause
	}
	return text
}

var word = regexp.MustCompile(`[^\s"'<>,]+`)

// quote makes a server's text harmless, and cuts it off at a length. A server or proxy may repeat the request, so quote
// leaves out each word with a signature or with the beginning of a credential.
func (s *S3) quote(text string, length int) string {
	secrets := []string{"Signature="}
	if v := s.keys.last.Load(); v != nil {
		secrets = append(secrets, v.AccessKeyID, v.SecretAccessKey, v.SessionToken)
	}
	harmless := word.ReplaceAllStringFunc(text, func(w string) string {
		for _, secret := range secrets {
			beginning := secret[:min(len(secret), 16)]
			if beginning != "" && strings.Contains(w, beginning) {
				return "[hidden]"
			}
		}
		return w
	})
	return fmt.Sprintf("%.*q", length, harmless)
}

// hint returns the usual remedy for a server's error, and the error of a file that means the same, if there are any.
func (s *S3) hint(op operation, answer minio.ErrorResponse) (string, error) {
	switch code := answer.Code; {
	case code == "NoSuchKey" || code == "NoSuchVersion":
		return "", fs.ErrNotExist
	case code == minio.NoSuchUpload:
		return ErrAborted.Error(), ErrAborted
	case code == "NoSuchBucket":
		return fmt.Sprintf("it has no bucket %q: create it, or correct the name or the endpoint", s.bucket), nil
	case code == "InvalidAccessKeyId" || code == "SignatureDoesNotMatch" || code == "Unauthorized" || strings.Contains(code, "Token"):
		return "check that the credentials are current, and meant for this server", nil
	case code == "RequestTimeTooSkewed":
		return "check the clocks of this machine and the server", nil
	case code == "AuthorizationHeaderMalformed" || code == "InvalidRegion" || redirected(answer):
		const remedy = "set AWS_REGION, or add ?region=NAME to the location; if you set an endpoint, it must be that region's"
		if answer.Region != "" {
			return fmt.Sprintf("the bucket is in the region %s: %s", s.quote(answer.Region, 40), remedy), nil
		}
		return remedy, nil
	case full(answer):
		return "the bucket is full: free some space, or raise its quota", nil
	case code == "InvalidObjectState":
		return "restore the object from its storage class, and change the bucket's lifecycle rules", ErrFrozen
	case code == "AccessDenied":
		return "check that the credentials have " + op.needs + ", and that no policy, encryption key or lock forbids the request", fs.ErrPermission
	case answer.StatusCode == http.StatusPreconditionFailed:
		return "the object was replaced while it was being read: try again", nil
	case busy(answer):
		return "try again later, or check the server", nil
	}
	return "", nil
}

func redirected(answer minio.ErrorResponse) bool {
	return answer.StatusCode == http.StatusMovedPermanently || answer.StatusCode == http.StatusTemporaryRedirect
}

func full(answer minio.ErrorResponse) bool {
	if answer.StatusCode == http.StatusTooManyRequests { // that quota is one of requests
		return false
	}
	return answer.StatusCode == http.StatusInsufficientStorage ||
		strings.Contains(answer.Code, "Quota") ||
		strings.Contains(answer.Code, "StorageFull")
}

// likeFile is an error that callers can test for as they do with files.
type likeFile struct {
	text string
	is   error
}

func (e likeFile) Error() string { return e.text }
func (e likeFile) Unwrap() error { return e.is }

// whyKept adds the lock to the refusal to delete a version, if there is one.
func (s *S3) whyKept(ctx context.Context, name, id string, refusal error) error {
	locked := func(how string) error { return s.advise(refusal, "version "+s.quote(id, 80)+" is locked"+how, nil) }
	const noDefault = ", and check that the bucket has no default retention"
	hold, err := s.core.GetObjectLegalHold(ctx, s.bucket, s.prefix+name, minio.GetObjectLegalHoldOptions{VersionID: id})
	if err == nil && hold != nil && *hold == minio.LegalHoldEnabled {
		return locked(" by a legal hold in the bucket: release that hold")
	}
	_, until, err := s.core.GetObjectRetention(ctx, s.bucket, s.prefix+name, id)
	if err == nil && until != nil && until.After(time.Now()) {
		return locked(" until " + until.UTC().Format(time.RFC3339) + ": wait until then" + noDefault)
	}
	if text := strings.ToLower(refusal.Error()); strings.Contains(text, "object lock") || strings.Contains(text, "worm") {
		return locked(": wait until its Object Lock ends" + noDefault)
	}
	return refusal
}
