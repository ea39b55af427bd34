package bucket_test

// A function takes the place of the network here, so no request reaches the hosts that these tests name.

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/exonode/exonode/internal/bucket"
	"github.com/exonode/exonode/test/s3"
)

const webIdentity = `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult>
	<Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>hunter2</SecretAccessKey><SessionToken>session</SessionToken>
	<Expiration>2200-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`

func useWebIdentity(t *testing.T) {
	s3.Isolate(t, "")
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", file(t, "token"))
}

// useAll calls every method that makes requests. It ignores their errors.
func useAll(t *testing.T, b *bucket.S3) {
	ctx := t.Context()
	_ = put(t, b)
	_ = b.Create(ctx, "x", strings.NewReader("x"), 1)
	_, _ = b.Lifecycle(ctx, "x")
	_ = b.DropOldVersions(ctx, "x")
	_ = bucket.Try(ctx, b, "x", 0)
	_ = bucket.Try(ctx, b, "x", time.Hour)
	_ = backUp(ctx, b, nil)
}

// reaches checks the hosts that get requests for a bucket in a region, and the requests' signatures. If region is
// empty, the store refuses to tell it.
func reaches(t *testing.T, location, region string, want ...string) {
	t.Helper()
	hosts := map[string]bool{}
	synctest.Test(t, func(t *testing.T) {
		useAll(t, bucket.OpenWith(t, location, store(func(r *http.Request) (int, string) {
			hosts[strings.TrimPrefix(r.URL.Host, "acme.")] = true
			if strings.HasPrefix(r.URL.Host, "sts") {
				return http.StatusOK, webIdentity
			}
			signature := r.Header.Get("Authorization")
			signedFor := strings.Split(signature, "/")[2]
			valid := signer.SignV4(*r.Clone(r.Context()), "web", "hunter2", "session", signedFor).Header.Get("Authorization")
			inRegion := strings.Contains(r.Host, signedFor) || r.URL.Query().Has("location")
			if signature != valid || r.Host != r.URL.Host || !inRegion {
				t.Errorf("%s: %s has the signature %s", location, r.URL, signature)
			}
			kind, body := healthy(r)
			switch {
			case kind != "region":
				return http.StatusOK, body
			case region == "":
				return http.StatusForbidden, refusal("AccessDenied", "")
			}
			return http.StatusOK, "<LocationConstraint>" + region + "</LocationConstraint>"
		})))
	})
	slices.Sort(want)
	if got := slices.Sorted(maps.Keys(hosts)); !slices.Equal(got, want) {
		t.Errorf("%s: reached %q, want %q", location, got, want)
	}
}

func TestRequestsStayInTheRegion(t *testing.T) {
	for region, host := range map[string]string{
		"eu-west-1":      "s3.dualstack.eu-west-1.amazonaws.com",
		"xx-new-1":       "s3.dualstack.xx-new-1.amazonaws.com",
		"cn-north-1":     "s3.dualstack.cn-north-1.amazonaws.com.cn",
		"cn-new-1":       "s3.dualstack.cn-new-1.amazonaws.com.cn",
		"us-gov-west-1":  "s3.dualstack.us-gov-west-1.amazonaws.com",
		"eusc-de-east-1": "s3.eusc-de-east-1.amazonaws.eu",
		"us-iso-east-1":  "s3.us-iso-east-1.c2s.ic.gov",
		"eu-isoe-west-1": "s3.eu-isoe-west-1.cloud.adc-e.uk",
	} {
		if testing.Short() && region != "xx-new-1" && region != "eusc-de-east-1" {
			continue
		}
		domain := host[strings.Index(host, region):]
		sts := "sts." + domain
		for _, at := range []string{"s3://acme", "s3://acme.audit"} {
			useWebIdentity(t)
			reaches(t, at+"?region="+region, region, host, sts)
			for _, service := range []string{"s3.", "s3-", "s3.dualstack.", "s3-fips.", "s3-fips.dualstack."} {
				reaches(t, at+"?endpoint=https://"+service+domain+":443", region, service+domain, sts)
			}
			t.Setenv("AWS_CONFIG_FILE", file(t, "[profile other]\nregion = us-east-1\n[default]\nregion = "+region+"\n"))
			reaches(t, at, region, host, sts)
			for _, variable := range []string{"AWS_DEFAULT_REGION", "AWS_REGION"} {
				useWebIdentity(t)
				t.Setenv(variable, region)
				reaches(t, at, region, host, sts)
			}
			t.Setenv("AWS_REGION", "us-east-1")
			reaches(t, at+"?region="+region, region, host, sts)
		}
	}
}

func TestOtherWaysToARegion(t *testing.T) {
	useWebIdentity(t)
	const global = "?endpoint=https://s3.amazonaws.com"
	reaches(t, "s3://acme", "xx-new-1", "sts.amazonaws.com", "s3.amazonaws.com", "s3.dualstack.xx-new-1.amazonaws.com")
	reaches(t, "s3://acme.audit"+global+"&region=xx-new-1", "", "sts.xx-new-1.amazonaws.com", "s3.xx-new-1.amazonaws.com")
	reaches(t, "s3://acme"+global+"&region=cn-north-1", "", "sts.cn-north-1.amazonaws.com.cn", "s3.cn-north-1.amazonaws.com.cn")
	reaches(t, "s3://acme?region=fips-us-gov-west-1", "", "sts.us-gov-west-1.amazonaws.com", "s3-fips.dualstack.us-gov-west-1.amazonaws.com")

	t.Setenv("AWS_CONFIG_FILE", file(t, "[default]\nregion=us-gov-west-1 # ours\n"))
	reaches(t, "s3://acme", "", "sts.us-gov-west-1.amazonaws.com", "s3.dualstack.us-gov-west-1.amazonaws.com")

	t.Setenv("AWS_USE_FIPS_ENDPOINT", "true")
	t.Setenv("AWS_USE_DUALSTACK_ENDPOINT", "false")
	reaches(t, "s3://acme?region=us-west-2", "", "sts-fips.us-west-2.amazonaws.com", "s3-fips.us-west-2.amazonaws.com")
}

// inRegion is a store whose bucket is in a region. The hosts of other regions redirect every request.
type inRegion string

func (region inRegion) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := store(func(r *http.Request) (int, string) {
		if !strings.Contains(r.URL.Host, string(region)) {
			return http.StatusMovedPermanently, refusal("PermanentRedirect", "")
		}
		_, body := healthy(r)
		return http.StatusOK, body
	}).RoundTrip(r)
	answer.Header.Set("X-Amz-Bucket-Region", string(region))
	return answer, err
}

func TestBucketOutsideTheProfilesRegion(t *testing.T) {
	s3.Isolate(t, "")
	t.Setenv("AWS_REGION", "")
	t.Setenv("AWS_CONFIG_FILE", file(t, "[default]\nregion = eu-west-1\n"))
	must(t, put(t, bucket.OpenWith(t, "s3://acme", inRegion("us-west-2"))))
	fails(t, put(t, bucket.OpenWith(t, "s3://acme?region=eu-west-1", inRegion("us-west-2"))), "is in the region")
}

func TestDirectoryBucketKeepsItsSignature(t *testing.T) {
	s3.Isolate(t, "https://s3express-usw2-az1.us-west-2.amazonaws.com")
	t.Setenv("AWS_REGION", "us-west-2")
	must(t, put(t, bucket.OpenWith(t, "s3://acme--usw2-az1--x-s3", store(func(r *http.Request) (int, string) {
		signature := r.Header.Get("Authorization")
		if r.URL.Query().Has("session") && !strings.Contains(signature, "/s3express/") {
			t.Errorf("%s has the signature %s", r.URL, signature)
		}
		return http.StatusOK, `<CreateSessionResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Credentials>
			<AccessKeyId>id</AccessKeyId><SecretAccessKey>key</SecretAccessKey></Credentials></CreateSessionResult>`
	}))))
}

func TestUnknownPartition(t *testing.T) {
	useWebIdentity(t)
	for _, region := range []string{"auto", "EU-WEST-1", "abcd-de-east-1", "eu-isox-west-1", "aws-global", "example.com/"} {
		_, err := bucket.Open("s3://acme?region=" + region)
		fails(t, err, "is not a region of AWS")
	}
	b := bucket.OpenWith(t, "s3://acme?region=abcd-de-east-1&endpoint=https://store.invalid", store(func(r *http.Request) (int, string) {
		t.Errorf("unexpected request for %s", r.URL)
		return http.StatusForbidden, ""
	}))
	fails(t, put(t, b), "set AWS_ENDPOINT_URL_STS")
}

func TestRedirectsAreNotFollowed(t *testing.T) {
	for _, status := range []int{http.StatusMovedPermanently, http.StatusFound, http.StatusTemporaryRedirect, http.StatusPermanentRedirect} {
		url := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/elsewhere" {
				t.Errorf("followed status %d", status)
				return
			}
			http.Redirect(w, r, "/elsewhere", status)
		})
		fails(t, put(t, open(t, "s3://acme")), fmt.Sprint(status))
		t.Setenv("AWS_ACCESS_KEY_ID", "")
		t.Setenv("AWS_SECRET_ACCESS_KEY", "")
		t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", url+"/container")
		fails(t, put(t, open(t, "s3://acme")), "container's role")
		t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", file(t, "token"))
		fails(t, put(t, open(t, "s3://acme")), "AWS_WEB_IDENTITY_TOKEN_FILE")
	}
}
