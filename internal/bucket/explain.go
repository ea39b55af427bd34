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
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// operation is something that a caller does with a bucket, and the permissions that it needs.
type operation struct{ verb, needs string }

var (
	reading         = operation{"read", "s3:GetObject and s3:ListBucket"}
	listing         = operation{"list", "s3:ListBucket"}
	writing         = operation{"write", "s3:PutObject"}
	locking         = operation{"write and lock", "s3:PutObject, s3:PutObjectRetention and s3:GetBucketObjectLockConfiguration"}
	listingVersions = operation{"list the versions of", "s3:ListBucketVersions"}
	dropping        = operation{"delete old versions of", "s3:DeleteObjectVersion, and on MinIO s3:DeleteObject"}
)

// explain adds the object, the cause and the remedy to an error. It returns nil for nil.
func (s *S3) explain(op operation, name string, err error) error {
	if err == nil {
		return nil
	}
	if answer, ok := errors.AsType[minio.ErrorResponse](err); ok {
		err = s.refusal(op, answer)
	} else if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		err = fmt.Errorf("%w: set AWS_CA_BUNDLE to the file with the certificate of the server's authority", withoutURL(err))
	} else if errors.Is(err, os.ErrDeadlineExceeded) {
		err = fmt.Errorf("the server at %s stopped answering: check the server and the network", s.endpoint)
	} else if _, ok := errors.AsType[*net.OpError](err); ok {
		err = fmt.Errorf("%w: check the endpoint %s, the server and the network", withoutURL(err), s.endpoint)
	}
	return fmt.Errorf("%s s3://%s/%s%s: %w", op.verb, s.bucket, s.prefix, name, err)
}

func withoutURL(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return failed.Err
	}
	return err
}

// refusal explains a server's error. It leaves out the server's message about credentials, which may quote them.
func (s *S3) refusal(op operation, answer minio.ErrorResponse) error {
	switch code := answer.Code; {
	case code == "NoSuchKey" || code == "NoSuchVersion":
		return likeFile{"no such object", fs.ErrNotExist}
	case code == "NoSuchBucket":
		return fmt.Errorf("the server at %s has no bucket %q: create it, or correct the name or the endpoint", s.endpoint, s.bucket)
	case code == "InvalidAccessKeyId" || code == "SignatureDoesNotMatch" || code == "Unauthorized" || strings.Contains(code, "Token"):
		return fmt.Errorf("the server at %s rejects the credentials (%s): check that they are current, and meant for this server", s.endpoint, code)
	case code == "RequestTimeTooSkewed":
		return errors.New("the clocks of this machine and the server differ too much: correct the wrong one")
	case code == "AuthorizationHeaderMalformed" || code == "InvalidRegion" || answer.StatusCode == http.StatusMovedPermanently:
		if answer.Region != "" {
			return fmt.Errorf("the bucket is in the region %s: set AWS_REGION, or add ?region=%[1]s to the location", answer.Region)
		}
		return fmt.Errorf("the server rejects the region (%s): set AWS_REGION, or add ?region=NAME to the location", code)
	case strings.Contains(code, "Quota") || strings.Contains(code, "StorageFull") || answer.StatusCode == http.StatusInsufficientStorage:
		return fmt.Errorf("the bucket is full (%s): free some space, or raise its quota", code)
	case code == "InvalidObjectState":
		return errors.New("the object is in a storage class that can't be read at once: restore it, and change the bucket's lifecycle rules")
	case code == "AccessDenied":
		return likeFile{"access denied: the credentials need " + op.needs, fs.ErrPermission}
	case answer.StatusCode == http.StatusPreconditionFailed:
		return errors.New("the object was replaced while it was being read: try again")
	case answer.StatusCode >= 500 && answer.StatusCode != http.StatusNotImplemented:
		return fmt.Errorf("the server at %s failed with %.80q (status %d): try again, or check the server", s.endpoint, code, answer.StatusCode)
	}
	return fmt.Errorf("the server at %s answered %.80q: %.200q", s.endpoint, answer.Code, answer.Message)
}

// likeFile is an error that callers can test for as they do with files.
type likeFile struct {
	text string
	is   error
}

func (e likeFile) Error() string { return e.text }
func (e likeFile) Unwrap() error { return e.is }

// whyKept replaces the refusal to delete a version with its cause, if that is a lock.
func (s *S3) whyKept(ctx context.Context, name, id string, refusal error) error {
	hold, err := s.core.GetObjectLegalHold(ctx, s.bucket, s.prefix+name, minio.GetObjectLegalHoldOptions{VersionID: id})
	if err == nil && hold != nil && *hold == minio.LegalHoldEnabled {
		return fmt.Errorf("version %s is locked by a legal hold in the bucket: release that hold", id)
	}
	_, until, err := s.core.GetObjectRetention(ctx, s.bucket, s.prefix+name, id)
	if err == nil && until != nil && until.After(time.Now()) {
		return fmt.Errorf("version %s is locked until %s: wait until then, and check that the bucket has no default retention", id, until.UTC().Format(time.RFC3339))
	}
	if text := strings.ToLower(refusal.Error()); strings.Contains(text, "object lock") || strings.Contains(text, "worm") {
		return fmt.Errorf("version %s is locked: wait until its Object Lock ends, and check that the bucket has no default retention", id)
	}
	return refusal
}
