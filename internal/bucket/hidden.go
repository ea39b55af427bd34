package bucket

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// Hidden is an object that was deleted, but still has a version behind a delete marker. Object Lock allows such markers.
type Hidden struct {
	Name string
	// Version is the ID of the newest version.
	Version string
	// Since is when that version was hidden, by the store's clock.
	Since time.Time
}

// Hider is a Bucket in which a deletion may only hide an object.
type Hider interface {
	// Hidden returns the hidden objects whose names start with prefix, in order. It changes nothing, and needs one
	// request per PageSize versions. A store that doesn't implement versions has none.
	Hidden(ctx context.Context, prefix string) ([]Hidden, error)
}

// Hidden implements Hider.
func (s *S3) Hidden(ctx context.Context, prefix string) (hidden []Hidden, _ error) {
	err := s.inAnyForm(ctx, func(options minio.ListObjectsOptions) (err error) {
		hidden, err = s.listHidden(ctx, options, prefix)
		return err
	})
	return hidden, s.explain(listingVersions, prefix, err)
}

// inAnyForm calls list with options that ask for versions, until the store answers in Amazon's form. It returns nil
// if the store doesn't implement versions.
func (s *S3) inAnyForm(ctx context.Context, list func(minio.ListObjectsOptions) error) (err error) {
	for _, header := range versionHeaders {
		options := minio.ListObjectsOptions{WithVersions: true}
		if header != "" {
			options.Set(header, "enabled")
		}
		err = s.persist(ctx, func() error { return list(options) })
		if err == nil || s.requestFailed(ctx, err) {
			break
		}
	}
	if minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented {
		return nil
	}
	return err
}

// listHidden doesn't rely on the listing's order, since a store may list delete markers apart from versions.
func (s *S3) listHidden(ctx context.Context, options minio.ListObjectsOptions, prefix string) ([]Hidden, error) {
	options.Prefix = s.prefix + prefix
	options.Recursive = true
	pasts := map[string][]pastVersion{}
	for info, err := range s.list(ctx, options) {
		if err != nil {
			return nil, err
		}
		name := strings.TrimPrefix(info.Key, s.prefix)
		isCurrent := info.IsLatest && !info.IsDeleteMarker
		if isCurrent || checkName(name) != nil {
			continue
		}
		pasts[name] = append(pasts[name], pastVersion{info.VersionID, info.LastModified, info.IsDeleteMarker, info.IsLatest})
	}
	var hidden []Hidden
	for name, past := range pasts {
		if h, ok := hiddenIn(name, past); ok {
			hidden = append(hidden, h)
		}
	}
	slices.SortFunc(hidden, func(a, b Hidden) int { return strings.Compare(a.Name, b.Name) })
	return hidden, nil
}

// pastVersion is a delete marker, or a version that isn't current.
type pastVersion struct {
	id             string
	written        time.Time
	marker, latest bool
}

// hiddenIn reports whether an object's past ends with a delete marker, and still has a version.
func hiddenIn(name string, past []pastVersion) (_ Hidden, ok bool) {
	slices.SortStableFunc(past, func(a, b pastVersion) int { return b.written.Compare(a.written) })
	latest := slices.IndexFunc(past, func(v pastVersion) bool { return v.latest })
	newest := slices.IndexFunc(past, func(v pastVersion) bool { return !v.marker })
	if latest < 0 || newest < 0 {
		return Hidden{}, false
	}
	// Each repeated deletion adds a marker. The first one after the version has hidden it.
	first := latest
	if newest > 0 {
		first = newest - 1
	}
	return Hidden{Name: name, Version: past[newest].id, Since: past[first].written}, true
}
