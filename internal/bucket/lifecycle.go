package bucket

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
)

// Rule is the effect of a lifecycle rule. The store chooses ID and Freezes, so quote them.
type Rule struct {
	ID string
	// Unknown is set if the rule isn't in Amazon's form, as on Google's store.
	Unknown bool
	// Expires is set if the rule deletes current objects.
	Expires bool
	// Freezes is a storage class to which the rule moves objects, and in which they can't be read.
	Freezes string
	// Days is the age at which the rule first expires or freezes an object. It is 0 if the rule names a date instead.
	Days int
	// VersionDays is the number of days after which the rule deletes old versions, or 0.
	VersionDays int
}

// ruleXML is a rule as S3 describes it. The library's type keeps only one of a rule's transitions.
type ruleXML struct {
	ID, Status, Prefix string
	Filter             struct {
		filterXML
		And filterXML
	}
	Date            string `xml:"Expiration>Date"`
	Days            int    `xml:"Expiration>Days"`
	AllVersionsDays int    `xml:"AllVersionsExpiration>Days"` // MinIO's
	VersionDays     int    `xml:"NoncurrentVersionExpiration>NoncurrentDays"`
	Transition      []struct {
		Days         int
		StorageClass string
	}
}

type filterXML struct {
	Prefix string
	Tag    string `xml:"Tag>Key"`
}

// Lifecycle returns the enabled rules that can apply to objects that Put writes into a folder.
func (s *S3) Lifecycle(ctx context.Context, folder string) (rules []Rule, _ error) {
	answer := &recorder{RoundTripper: s.throttle.next}
	recorded, err := connectWith(s.location, answer)
	if err != nil {
		return nil, err
	}
	var config struct{ Rule []ruleXML }
	err = recorded.persist(ctx, func() error {
		_, err := recorded.core.GetBucketLifecycle(ctx, s.bucket)
		return err
	})
	if err == nil {
		err = xml.Unmarshal(answer.body.Bytes(), &config)
	}
	if err != nil && minio.ToErrorResponse(err).Code != "NoSuchLifecycleConfiguration" {
		return nil, recorded.explain(readingRules, "", err)
	}
	folder = s.prefix + folder + "/"
	for _, r := range config.Rule {
		prefix := r.Prefix + r.Filter.Prefix + r.Filter.And.Prefix
		tagged := r.Filter.Tag+r.Filter.And.Tag != "" // Put sets no tags
		overlaps := strings.HasPrefix(folder, prefix) || strings.HasPrefix(prefix, folder)
		if r.Status == "Disabled" || tagged || !overlaps {
			continue
		}
		rules = append(rules, r.effect())
	}
	return rules, nil
}

func (r *ruleXML) effect() Rule {
	rule := Rule{ID: r.ID, Unknown: r.Status != "Enabled", VersionDays: r.VersionDays}
	var ages []int
	if r.Date != "" {
		ages = append(ages, 0)
	}
	for _, days := range []int{r.Days, r.AllVersionsDays} {
		if days > 0 {
			ages = append(ages, days)
		}
	}
	rule.Expires = len(ages) > 0
	for _, t := range r.Transition {
		if frozen(t.StorageClass) {
			rule.Freezes = cmp.Or(rule.Freezes, t.StorageClass)
			ages = append(ages, t.Days)
		}
	}
	if len(ages) > 0 {
		rule.Days = slices.Min(ages)
	}
	return rule
}

// frozen reports whether the objects of a storage class must be restored before they can be read.
func frozen(class string) bool {
	class = strings.ToUpper(class)
	return class == "GLACIER" || strings.Contains(class, "ARCHIVE")
}

// recorder keeps the body of the last answer.
type recorder struct {
	http.RoundTripper
	body bytes.Buffer
}

func (r *recorder) RoundTrip(request *http.Request) (*http.Response, error) {
	answer, err := r.RoundTripper.RoundTrip(request)
	if err == nil {
		r.body.Reset()
		answer.Body = readCloser{io.TeeReader(answer.Body, &r.body), answer.Body}
	}
	return answer, err
}
