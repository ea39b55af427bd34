package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// location is a parsed s3:// location, completed from the environment.
type location struct {
	text   string // as the user wrote it
	bucket string
	prefix string // empty, or ends with a slash
	route
}

// Locate returns the location of an object.
func (l location) Locate(name string) string {
	if _, options, ok := strings.Cut(l.text, "?"); ok {
		name += "?" + options
	}
	return "s3://" + l.bucket + "/" + l.prefix + name
}

// parseLocation takes the path literally, as the AWS CLI does. Its errors don't quote the parts in which
// users might put a secret.
func parseLocation(text string) (location, error) {
	if !IsS3(text) {
		return location{}, errors.New("want s3://BUCKET or s3://BUCKET/PREFIX")
	}
	rest, rawQuery, _ := strings.Cut(text[len("s3://"):], "?")
	bucket, prefix, _ := strings.Cut(rest, "/")
	if strings.Contains(bucket, "@") || strings.Contains(bucket, ":") && strings.Contains(prefix, "@") {
		return location{}, errors.New("an s3:// location can't contain credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	if err := s3utils.CheckValidBucketName(bucket); err != nil || strings.Contains(bucket, ":") {
		return location{}, errors.New("s3:// must be followed by the name of a bucket, as in s3://BUCKET/PREFIX?endpoint=https://HOST:PORT")
	}
	prefix = strings.TrimSuffix(prefix, "/")
	if prefix != "" {
		if checkName(prefix) != nil {
			return location{}, fmt.Errorf("s3://%s: no part of the path may be empty, start with a dot, or contain a backslash", rest)
		}
		prefix += "/"
	}
	query, err := url.ParseQuery(rawQuery)
	for key, values := range query {
		if key != "endpoint" && key != "region" || len(values) != 1 || values[0] == "" {
			err = errors.ErrUnsupported
		}
	}
	if err != nil {
		return location{}, fmt.Errorf("s3://%s: the only options are ?endpoint=URL&region=NAME", rest)
	}
	var endpoint *url.URL
	if named := cmp.Or(query.Get("endpoint"), os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL")); named != "" {
		endpoint, err = url.Parse(named)
		if err != nil || !isEndpoint(endpoint) {
			return location{}, fmt.Errorf("s3://%s: the endpoint (?endpoint=, AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL) must be "+
				"https://HOST[:PORT] or http://HOST[:PORT], without credentials or a path", rest)
		}
		endpoint.Host = strings.TrimSuffix(endpoint.Host, defaultPorts[endpoint.Scheme])
	}
	route, err := newRoute(bucket, endpoint, query.Get("region"))
	if err != nil {
		return location{}, fmt.Errorf("s3://%s: %w", rest, err)
	}
	return location{text: text, bucket: bucket, prefix: prefix, route: route}, nil
}

// defaultPorts are left out of a host, since proxies drop them, which would break the signature.
var defaultPorts = map[string]string{"https": ":443", "http": ":80"}

// isEndpoint reports whether a URL is for HTTP or HTTPS, and has a host, but no credentials, query or path.
func isEndpoint(u *url.URL) bool {
	if u.Scheme != "https" && u.Scheme != "http" {
		return false
	}
	hasExtras := u.User != nil || u.RawQuery != "" || strings.Trim(u.Path, "/") != ""
	return u.Host != "" && !hasExtras
}
