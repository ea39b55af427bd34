package bucket

import (
	"cmp"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// route decides where a bucket's requests go. The rule: a request goes to the endpoint that the user named, or else
// to the region that the user named. Only if the user named neither is the bucket's region looked up.
type route struct {
	endpoint *url.URL
	region   string // empty if the server is to be asked
	// home is the region in which to ask for credentials, and for the bucket's region. It may be empty.
	home string
	// fixed is set if every request goes to endpoint. Otherwise, the host follows from the bucket's region.
	fixed bool
	// subdomain is set if the bucket's name precedes the host, and not the path.
	subdomain bool
	variant   variant
}

// newRoute completes a location's endpoint and region from the environment. endpoint may be nil, and region empty.
func newRoute(bucket string, endpoint *url.URL, region string) (route, error) {
	region = cmp.Or(region, environmentRegion())
	if region == "" && endpoint != nil {
		region = regionOf(endpoint.Hostname())
	}
	home := homeRegion(region)
	r := route{region: region, home: withoutFIPS(home)}
	r.variant.fips = r.home != home || strings.EqualFold(os.Getenv("AWS_USE_FIPS_ENDPOINT"), "true")
	r.variant.dualStack = endpoint == nil && !strings.EqualFold(os.Getenv("AWS_USE_DUALSTACK_ENDPOINT"), "false")

	// Certificates don't cover a subdomain with dots. The global host needs the subdomain, and knows only its own partition.
	dotted := strings.Contains(bucket, ".")
	p, known := partitionOf(withoutFIPS(region))
	beyondGlobal := dotted || known && p != commercial
	if endpoint != nil && (endpoint.Host != globalS3 || !beyondGlobal) {
		r.endpoint = endpoint
		r.fixed = true
		r.subdomain = s3utils.IsVirtualHostSupported(*endpoint, bucket)
		return r, nil
	}
	r.subdomain = !dotted
	r.endpoint = &url.URL{Scheme: "https", Host: globalS3}
	if region == "" {
		return r, nil
	}
	r.region = withoutFIPS(region)
	r.fixed = true
	var err error
	r.endpoint.Host, err = r.variant.s3Host(r.region)
	return r, err
}

func environmentRegion() string {
	return cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
}

// homeRegion returns the first region that the user has named in Amazon's form. Other stores have regions such as "auto".
func homeRegion(region string) string {
	for _, name := range []string{region, environmentRegion(), profileRegion()} {
		if regionName.MatchString(withoutFIPS(name)) {
			return name
		}
	}
	return ""
}

// destination returns the host for a request, and the region to sign it for. guess is the library's choice of region.
// lookup is set if the request asks for the bucket's region.
func (r route) destination(guess string, lookup bool) (host, region string, err error) {
	asksGlobalHost := lookup && r.home == ""
	if r.fixed || asksGlobalHost {
		return r.endpoint.Host, guess, nil
	}
	region = guess
	guessed, _ := partitionOf(guess)
	named, _ := partitionOf(r.home)
	strays := r.home != "" && guessed != named // after a refused lookup, the library guesses us-east-1
	if lookup || strays {
		region = r.home
	}
	host, err = r.variant.s3Host(region)
	return host, region, err
}

// sts returns the URL at which a web identity is exchanged for credentials.
func (r route) sts() (string, error) {
	if named := cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL")); named != "" {
		return named, nil
	}
	host, err := r.variant.stsHost(r.home)
	return "https://" + host, err
}

// router enforces a route on every request to a store. The library can't be relied on for that: it replaces Amazon's
// hosts from a table of its own, and takes us-east-1 for a region that the table lacks.
type router struct {
	location
	keys *keyring
	next http.RoundTripper
	// google is set once an answer has come from Google's store, under whichever name.
	google atomic.Bool
}

var signedRegion = regexp.MustCompile(`/\d{8}/([^/]*)/[^/]+/aws4_request`)

func (t *router) RoundTrip(request *http.Request) (*http.Response, error) {
	routed, err := t.direct(request)
	if err != nil {
		if request.Body != nil {
			_ = request.Body.Close()
		}
		return nil, err
	}
	answer, err := t.next.RoundTrip(routed)
	if err != nil {
		return nil, err
	}
	if answer.Header.Get("X-Guploader-Uploadid") != "" {
		t.google.Store(true)
	}
	if !t.fixed && isLookup(request) {
		return withRegion(answer), nil
	}
	return answer, nil
}

func isLookup(request *http.Request) bool { return request.URL.Query().Has("location") }

// withRegion turns a refused lookup into a successful one, if it names the bucket's region. A region may redirect the lookup
// of another region's bucket, and the library would give up.
func withRegion(answer *http.Response) *http.Response {
	region := answer.Header.Get("X-Amz-Bucket-Region")
	if answer.StatusCode == http.StatusOK || !regionName.MatchString(region) {
		return answer
	}
	_ = answer.Body.Close()
	body := strings.NewReader("<LocationConstraint>" + region + "</LocationConstraint>")
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(body), ContentLength: body.Size()}
}

// direct returns the request if it follows the route, and otherwise a copy that does.
func (t *router) direct(request *http.Request) (*http.Request, error) {
	guess := ""
	if match := signedRegion.FindStringSubmatch(request.Header.Get("Authorization")); match != nil {
		guess = match[1]
	}
	host, region, err := t.destination(guess, isLookup(request))
	if err != nil {
		return nil, err
	}
	if t.subdomain {
		host = t.bucket + "." + host
	}
	if request.URL.Host == host && region == guess {
		return request, nil
	}
	keys := t.keys.last.Load()
	if keys == nil {
		return nil, errNoCredentials
	}
	routed := request.Clone(request.Context())
	routed.URL.Host = host
	routed.Host = host
	routed.Header.Del("X-Amz-Security-Token") // the keys may have been renewed meanwhile
	return signer.SignV4(*routed, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region), nil
}

// stay is a client's CheckRedirect. A redirect could lead to any region.
func stay(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
