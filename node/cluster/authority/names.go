package authority

import (
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"
)

// alwaysPermitted has the domains and networks that every authority covers.
var alwaysPermitted = []string{
	"localhost", "exonode", "exonode-standby", "svc", "svc.cluster.local",
	"127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "::1/128", "fc00::/7",
}

// privateDomains stand in for the hosts, if those aren't known.
var privateDomains = []string{"internal", "local", "localdomain", "lan", "home.arpa", "test"}

// hostName matches a name in lower case, which may be a wildcard. Its last label isn't a number.
var hostName = regexp.MustCompile(`^(\*\.)?([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\.)*[0-9]*[a-z]([-a-z0-9]{0,61}[a-z0-9])?$`)

// CleanNames returns host names and addresses as certificates have them, each once. It returns an error for one that
// is malformed, or that would stand for other people's sites.
func CleanNames(names []string) ([]string, error) { return cleanAll(names, cleanName) }

// CleanHosts is CleanNames for an authority's hosts, which may also be networks, such as 203.0.113.0/24.
func CleanHosts(hosts []string) ([]string, error) { return cleanAll(hosts, cleanHost) }

func cleanAll(texts []string, clean func(string) (string, error)) (all []string, _ error) {
	for _, text := range texts {
		name, err := clean(text)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all, nil
}

func cleanHost(text string) (string, error) {
	network, err := netip.ParsePrefix(strings.TrimSpace(text))
	if err != nil {
		return cleanName(text)
	}
	widest := 32
	if network.Addr().Is4() {
		widest = 16
	}
	if network.Bits() < widest {
		return "", fmt.Errorf("%s is wider than /%d, so the authority could vouch for other people's hosts; private networks are always covered", network, widest)
	}
	return network.Masked().String(), nil
}

func cleanName(text string) (string, error) {
	name := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(text)), ".")
	if ip, err := netip.ParseAddr(strings.Trim(name, "[]")); err == nil && !ip.IsUnspecified() {
		return ip.Unmap().WithZone("").String(), nil
	}
	if len(name) > 253 || !hostName.MatchString(name) {
		return "", fmt.Errorf("%q is not a host's name or IP address: write it without a scheme or a port, as in host1.example.com", text)
	}
	domain := strings.TrimPrefix(name, "*.")
	if suffix, public := publicsuffix.PublicSuffix(domain); public && suffix == domain && !slices.Contains(privateDomains, domain) {
		return "", fmt.Errorf("%q is a public domain, so the authority could vouch for any site that ends in .%s: give the host's full name, or its address", text, domain)
	}
	return name, nil
}

// fitNames is CleanNames for names that nobody has chosen for a certificate. It skips the unfit ones.
func fitNames(names []string) (fit []string) {
	for _, text := range names {
		if name, err := cleanName(text); err == nil && !slices.Contains(fit, name) {
			fit = append(fit, name)
		}
	}
	return fit
}

// permit adds clean names, addresses or networks to the constraints of an authority's template.
func permit(template *x509.Certificate, names []string) {
	for _, name := range names {
		if covers(template, name) {
			continue
		}
		if ip, err := netip.ParseAddr(name); err == nil {
			name = netip.PrefixFrom(ip, ip.BitLen()).String()
		}
		if _, network, err := net.ParseCIDR(name); err == nil {
			template.PermittedIPRanges = append(template.PermittedIPRanges, network)
		} else {
			template.PermittedDNSDomains = append(template.PermittedDNSDomains, strings.TrimPrefix(name, "*."))
		}
	}
}

// covers reports whether an authority's constraints allow a clean name, address or network.
func covers(authority *x509.Certificate, name string) bool {
	if _, network, err := net.ParseCIDR(name); err == nil {
		return slices.ContainsFunc(authority.PermittedIPRanges, func(n *net.IPNet) bool { return n.String() == network.String() })
	}
	if ip := net.ParseIP(name); ip != nil {
		return slices.ContainsFunc(authority.PermittedIPRanges, func(network *net.IPNet) bool { return network.Contains(ip) })
	}
	within := func(domain string) bool { return strings.HasSuffix("."+name, "."+domain) }
	return slices.ContainsFunc(authority.PermittedDNSDomains, within)
}

// Covers reports whether the authority can vouch for a name or an address.
func (a *Authority) Covers(text string) bool {
	name, err := cleanName(text)
	return err == nil && covers(a.certificate, name)
}

// Hosts returns the names and addresses that the authority was created for.
func (a *Authority) Hosts() []string { return slices.Clone(a.hosts) }
