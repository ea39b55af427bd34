package forward

import (
	"cmp"
	"errors"
	"net/url"
	"strconv"
	"strings"
)

var errHTTP = errors.New("http: want a URL that starts with https:// or http://")

func (d *Destination) toHTTP(s *settings) error {
	p := protocols[s.values["format"]]
	if p == nil {
		return errors.New("set format to json (also for Sentinel), datadog, splunk or otlp")
	}
	if !s.filtered { // one forgotten line must not give a customer the entries of all others
		return errors.New("set `filter: {workspace: NAME}`, or `filter: {}` to send the entries of all workspaces")
	}
	u, err := s.url()
	if err != nil {
		return err
	}
	if u.Path == "" || u.Path == "/" {
		u.Path = p.path
	}
	dates, err := s.dating(p)
	if err != nil {
		return err
	}
	to := &endpoint{url: u.String(), protocol: p}
	if to.tls, err = s.tls(); err != nil {
		return err
	}
	if to.headers, err = s.headers(); err != nil {
		return err
	}
	d.unready = to.headers.load()

	d.overhead = wrapping
	d.format.limit = cmp.Or(d.format.limit, defaultMaxSize(s.values["format"], u)) - wrapping
	d.format.strict = true
	if s.values["batch"] == "" {
		d.batch = requestEntries
	}
	d.bulk = true
	d.variant = s.values["format"] + u.Path
	if dates != byCommit { // otherwise, builds without this setting get the same digest
		d.variant += " " + string(dates)
	}
	d.Target = u.Scheme + "://" + u.Host
	d.sink = &httpSink{protocol: p, dating: dates, post: to.post, most: requestEntries}
	return nil
}

// defaultMaxSize stays below the sizes at which services cut an entry off without an error.
func defaultMaxSize(format string, u *url.URL) int {
	switch {
	case format == "datadog": // 1 MB per log, with escapes
		return 500_000
	case strings.Contains(strings.ToLower(u.Hostname()), ".ingest.monitor.azure."): // 64 KB per field
		return 64_000
	}
	return requestBytes
}

func (s *settings) url() (*url.URL, error) {
	u, err := url.Parse(s.values["http"])
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" {
		return nil, errHTTP
	}
	if _, err := strconv.ParseUint(cmp.Or(u.Port(), "0"), 10, 16); err != nil {
		return nil, errors.New("http: the port is above 65535")
	}
	if u.User != nil {
		return nil, errors.New("http: move the user and password to headers-file, as `Authorization: Basic BASE64`")
	}
	if u.Scheme == "http" && s.setsTLS() {
		return nil, errors.New("fingerprint, ca, cert and key need a URL with https://")
	}
	return u, nil
}
