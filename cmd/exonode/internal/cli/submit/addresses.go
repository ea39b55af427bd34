package submit

import (
	"context"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/exonode/exonode/cmd/exonode/internal/cli"
)

// askPolicyFor is how long a preview waits for a cluster, which it doesn't need.
const askPolicyFor = time.Second

var (
	emailAddress = regexp.MustCompile(`[\pL\pN_+-](@|%40)[\pL\pN-]+(\.[\pL\pN-]+)*\.\pL{2,}`)
	// maybeIP finds texts that could be addresses of version 4 and 6.
	maybeIP = []*regexp.Regexp{regexp.MustCompile(`\d+(\.\d+){3,}`), regexp.MustCompile(`\w*(:\w*){2,}`)}
)

// hasAddress reports whether a name contains an email or IP address, as user/ann@example.org does.
func hasAddress(name string) bool {
	for _, pattern := range maybeIP {
		if slices.ContainsFunc(pattern.FindAllString(name, -1), isIP) {
			return true
		}
	}
	return emailAddress.MatchString(name)
}

// isIP reports whether a text is an IP address, which may follow a label such as "ip:".
func isIP(text string) bool {
	_, unlabelled, _ := strings.Cut(text, ":")
	for _, candidate := range []string{text, unlabelled} {
		if address, err := netip.ParseAddr(candidate); err == nil && !address.IsUnspecified() {
			return true
		}
	}
	return false
}

// warnOfAddresses warns if the chain would keep email or IP addresses of the records for ever.
func warnOfAddresses(ctx context.Context, a *cli.App, records []inputRecord) {
	if slices.ContainsFunc(records, func(r inputRecord) bool { return emailAddress.MatchString(r.Event.ID) }) {
		a.Note("warning: some IDs look like email addresses. The chain keeps IDs for ever, even with `erasable_names: true`")
	}
	var fields []string
	if slices.ContainsFunc(records, func(r inputRecord) bool { return hasAddress(r.Event.Subject) }) {
		fields = append(fields, "subjects")
	}
	if slices.ContainsFunc(records, func(r inputRecord) bool { return hasAddress(r.Event.Actor()) }) {
		fields = append(fields, "actors")
	}
	if len(fields) == 0 || erasesNames(ctx, a) {
		return
	}
	a.Note("warning: some %s look like email or IP addresses, which are personal data. The chain keeps them for ever,\n"+
		"even after an erasure, unless the policy has `erasable_names: true` before the import: see docs/audit/RECORDS.md", strings.Join(fields, " and "))
}

// erasesNames reports whether the cluster is known to make actors and subjects erasable.
func erasesNames(ctx context.Context, a *cli.App) bool {
	ctx, cancel := context.WithTimeout(ctx, askPolicyFor)
	defer cancel()
	c, err := a.Connect(ctx)
	if err != nil {
		return false
	}
	defer c.Close()
	return cli.ErasesNames(ctx, c.Reader)
}
