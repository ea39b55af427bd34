package bucket

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// The global hosts are in us-east-1. They serve only users who have named no region.
const (
	globalS3  = "s3.amazonaws.com"
	globalSTS = "sts.amazonaws.com"
)

// partition is one of Amazon's separate clouds.
type partition struct {
	prefix    string // of its regions' names
	domain    string
	dualStack bool
}

var commercial = partition{"", "amazonaws.com", true}

// The commercial partition comes last, since its prefix matches every region.
var partitions = []partition{
	{"cn-", "amazonaws.com.cn", true},
	{"us-gov-", "amazonaws.com", true},
	{"eusc-", "amazonaws.eu", false},
	{"us-iso-", "c2s.ic.gov", false},
	{"us-isob-", "sc2s.sgov.gov", false},
	{"us-isof-", "csp.hci.ic.gov", false},
	{"eu-isoe-", "cloud.adc-e.uk", false},
	commercial,
}

var (
	regionName     = regexp.MustCompile(`^[a-z]+(-[a-z]+)+-\d+$`)
	commercialName = regexp.MustCompile(`^[a-z]{2}-[a-z]+-\d+$`)
	regionalHost   = regexp.MustCompile(`(?:^|\.)s3(?:-fips)?(?:\.dualstack)?[.-]([a-z0-9-]+)\.(?:vpce\.)?(.+)$`)
)

// partitionOf goes by the form of a region's name, so a new region needs no change here.
func partitionOf(region string) (_ partition, known bool) {
	for _, p := range partitions {
		form := regionName
		if p == commercial {
			form = commercialName
		}
		if strings.HasPrefix(region, p.prefix) && form.MatchString(region) {
			return p, true
		}
	}
	return partition{}, false
}

// regionOf returns the region in the name of one of Amazon's S3 hosts, or "".
func regionOf(host string) string {
	match := regionalHost.FindStringSubmatch(strings.ToLower(host))
	if match == nil {
		return ""
	}
	if p, known := partitionOf(match[1]); !known || p.domain != match[2] {
		return ""
	}
	return match[1]
}

// withoutFIPS turns a name such as fips-us-gov-west-1 or us-east-1-fips into that of its region.
func withoutFIPS(region string) string {
	return strings.TrimSuffix(strings.TrimPrefix(region, "fips-"), "-fips")
}

// variant chooses among a region's hosts.
type variant struct{ fips, dualStack bool }

func (v variant) s3Host(region string) (string, error) {
	p, known := partitionOf(region)
	if !known {
		return "", fmt.Errorf("%.40q is not a region of AWS: correct it, or name the store with ?endpoint=URL", region)
	}
	service := "s3"
	if v.fips {
		service += "-fips"
	}
	if v.dualStack && p.dualStack {
		service += ".dualstack"
	}
	return service + "." + region + "." + p.domain, nil
}

func (v variant) stsHost(region string) (string, error) {
	if region == "" {
		return globalSTS, nil
	}
	p, known := partitionOf(region)
	if !known {
		return "", fmt.Errorf("%.40q is not a region of AWS: correct it, or set AWS_ENDPOINT_URL_STS", region)
	}
	service := "sts"
	if v.fips && p.prefix != "us-gov-" { // GovCloud's ordinary host is the one for FIPS
		service += "-fips"
	}
	return service + "." + region + "." + p.domain, nil
}

// profileRegion returns the region of the user's profile in Amazon's shared files, or "".
func profileRegion() string {
	home, _ := os.UserHomeDir() // without one, the default files aren't found
	profile := cmp.Or(os.Getenv("AWS_PROFILE"), "default")
	keys := cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), filepath.Join(home, ".aws", "credentials"))
	config := cmp.Or(os.Getenv("AWS_CONFIG_FILE"), filepath.Join(home, ".aws", "config"))
	return cmp.Or(regionIn(keys, profile), regionIn(config, profile))
}

func regionIn(file, profile string) string {
	text, _ := os.ReadFile(file) // the keyring reports a broken file
	section := ""
	for line := range strings.Lines(string(text)) {
		if header, ok := strings.CutPrefix(strings.TrimSpace(line), "["); ok {
			header, _, _ = strings.Cut(header, "]")
			section = strings.TrimSpace(strings.TrimPrefix(header, "profile "))
		}
		key, value, _ := strings.Cut(line, "=")
		words := strings.Fields(value) // a comment may follow
		if section == profile && strings.TrimSpace(key) == "region" && len(words) > 0 {
			return strings.Trim(words[0], `"'`)
		}
	}
	return ""
}
