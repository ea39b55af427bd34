package bucket_test

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/test/s3"
)

func TestListingsOfUploads(t *testing.T) {
	s3.Isolate(t, "http://store.invalid")
	page := func(rest string) string {
		return "<ListMultipartUploadsResult><Bucket>acme</Bucket>" + rest + "</ListMultipartUploadsResult>"
	}
	const one = "<Upload><Key>p/x</Key><UploadId>1</UploadId></Upload>"
	const truncated = "<IsTruncated>true</IsTruncated>"
	const markers = "<NextKeyMarker>p/x</NextKeyMarker><NextUploadIdMarker>1</NextUploadIdMarker>"
	const refused, temporary = -1, -2
	for name, c := range map[string]struct {
		status int
		body   string
		want   int
	}{
		"two pages":      {200, page(truncated + markers + one), 2},
		"a longer name":  {200, page("<Upload><Key>p/xy</Key><UploadId>1</UploadId></Upload>"), 0},
		"another prefix": {200, page("<Upload><Key>x</Key><UploadId>1</UploadId></Upload>"), refused},
		"no ID":          {200, page("<Upload><Key>p/x</Key></Upload>"), refused},
		"no markers":     {200, page(truncated + one), refused},
		"objects":        {200, "<ListBucketResult><Name>acme</Name></ListBucketResult>", refused},
		"denied":         {403, refusal("AccessDenied", ""), refused},
		"unsupported":    {501, refusal("NotImplemented", ""), refused},
		"failing":        {500, refusal("InternalError", ""), temporary},
		"down":           {0, "", temporary},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := bucket.OpenWith(t, "s3://acme/p", store(func(r *http.Request) (int, string) {
				if r.URL.Query().Get("upload-id-marker") == "1" {
					return http.StatusOK, page(one)
				}
				return c.status, c.body
			}))
			found, err := b.Uploads(t.Context(), "x")
			got := len(found)
			if errors.Is(err, bucket.ErrRefused) {
				got = refused
			} else if err != nil {
				got = temporary
			}
			if got != c.want {
				t.Errorf("%s: got %v, %v", name, found, err)
			}
		})
	}
}
