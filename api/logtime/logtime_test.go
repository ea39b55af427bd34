//level:full

package logtime_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/api/logtime"
)

func zone(t testing.TB, name string) *time.Location {
	z, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return z
}

func check(t *testing.T, text string, o logtime.Options, want string) {
	t.Helper()
	nanos, err := logtime.Parse(text, o)
	if got := time.Unix(0, nanos).UTC().Format(time.RFC3339Nano); err != nil || got != want {
		t.Errorf("%q with layout %q: %s, %v, want %s", text, o.Layout, got, err, want)
	}
}

// forms lists texts by the time that they mean in Paris, in April 2025.
var forms = map[string][]string{
	"2025-03-24T13:42:35Z": {
		"2025-03-24T13:42:35Z", "2025-03-24 14:42:35", "2025/03/24 14:42:35", "24.03.2025 14:42:35", "20250324T134235Z", "1742823755", "1.742823755e9",
		"3/24/2025 2:42:35 PM", "3/24/2025 2:42:35\u202fPM", "3/24/2025 6:42:35 AM -07:00", "3/24/2025, 2:42:35 p.m.", "24/03/2025 14:42:35", "03/24/25 14:42:35",
		"Monday, March 24, 2025 2:42:35 PM", "2025-03-24 13:42:35Z", "/Date(1742823755000)/", "/Date(1742823755000-0700)/", `\/Date(1742823755000)\/`,
		"2025-03-24 14:42:35 CET", "2025-03-24 09:42:35 EDT", "2025-03-24 16:42:35 +03", "2025-03-24 19:12:35+05:30", "2025-03-24 19:12:35 +0530 IST",
		"Mar 24 14:42:35", "Mar 24 2025 14:42:35", "2025 Mar 24 14:42:35", "Mon Mar 24 14:42:35 2025", "Mon Mar 24 14:42:35 CET 2025", "Mon Mar 24 15:42:35 2025 +0200",
		"Mon Mar 24 01:42:35 PM UTC 2025", "Mon 2025-03-24 14:42:35 CET", "Mar 24, 2025 2:42:35 PM", "March 24, 2025, 15:42:35 (UTC+02:00)",
		"24/Mar/2025:06:42:35 -0700", "[24/Mar/2025:06:42:35 -0700]", "Mon, 24 Mar 2025 13:42:35 GMT", "Mon, 24 Mar 25 15:42:35 +0200 (EET)", "Monday, 24-Mar-25 13:42:35 GMT",
		"Mon Mar 24 2025 15:42:35 GMT+0200 (Eastern European Standard Time)", "2025-03-24T14:42:35+01:00[Europe/Paris]", "20250324134235Z", "20250324134235.0Z",
	},
	"2025-03-24T13:42:35.123Z": {
		"1742823755123", "1742823755.123", "2025-03-24 14:42:35,123", "24-Mar-2025 14:42:35.123", "24 Mar 2025 14:42:35,123", "Mar 24 14:42:35.123",
		"[Mon Mar 24 14:42:35.123000 2025]", "I0324 14:42:35.123000", "0324 14:42:35.123000", "I20250324 14:42:35.123000", "03/24/2025 14:42:35.123:4567", "03-24 14:42:35.123",
		"2025-03-24 14:42:35.123 +0100 CET m=+0.000012345", "24-MAR-25 01.42.35.123000 PM +00:00", "3/24/25 14:42:35:123 CET", "Mar 24, 2025 @ 14:42:35.123",
	},
	"2025-03-24T13:42:35.1234567Z":   {"2025-03-24T13:42:35.1234567Z", "133872973551234567"},
	"2025-03-24T13:42:35.123456789Z": {"2025-03-24T13:42:35.123456789999Z", "1742823755123456789", "1742823755123.4567899"},
	"2016-12-31T23:59:59.999999999Z": {"2016-12-31T23:59:60Z", "2017-01-01 00:59:60.5"},
	"2025-03-02T23:05:00Z":           {"3/3/2025 12:05 AM", "Mar  3 00:05:00", "3.3.2025 0:05"},
	"2025-03-03T11:05:00Z":           {"3/3/2025 12:05 PM"},
	"2025-02-28T23:00:00Z":           {"2025-03-01", "01.03.2025", "1 March 2025"},
	"1970-01-01T00:00:00Z":           {"0001-01-01T00:00:00Z", "1/1/0001 12:00:00 AM", "/Date(-62135596800000)/"},
}

func TestForms(t *testing.T) {
	o := logtime.Options{Zone: zone(t, "Europe/Paris"), Before: time.Date(2025, 4, 1, 0, 0, 0, 0, time.UTC)}
	for want, texts := range forms {
		for _, text := range texts {
			check(t, text, o, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		text, layout, want string
		setting            bool
	}{
		{"2025-03-24 14:42:35", "", "--time-zone", true},
		{"2025-03-24 14:42:35 CST", "", "Asia/Shanghai", true},
		{"2025-06-24 14:42:35 BST", "", "--time-zone", true},
		{"3/4/2025 14:42:35Z", "", "--time-layout", true},
		{"17/06/09 20:10:40Z", "", "--time-layout", true},
		{"01.31.2026 12:00Z", "", "--time-layout", true},
		{"Feb 29 14:42:35 UTC", "", "--time-year", true},
		{"03-04 14:42:35", "", "order of day and month and has no year and has no time zone", true},
		{"3/24/2025 14:42:35Z", "dmy", `does not exist in the layout "dmy"`, false},
		{"3/24/2025", "%d/%m/%Y", "does not exist in the layout", false},
		{"03.04.2025 12:00Z", "%m.%d.%Y %T", "doesn't match", false},
		{"2025 366", "%Y %j", "does not exist", false},
		{"2025-02-29 12:00", "", "does not exist", false},
		{"13/13/2025 12:00Z", "", "does not exist", false},
		{"2025-03-24T24:00:00Z", "", "does not exist", false},
		{"2025-03-24T12:00:60Z", "", "leap second", false},
		{"9999-12-31T00:00:00Z", "", "out of range", false},
		{"9999999999", "", "out of range", false},
		{"3/24/2025 14:42:35 AM", "", "unknown form", false},
		{"2025-03-24 14:42:355Z", "", "unknown form", false},
		{"2025-03-24 14:42:35 EST+1", "", "unknown form", false},
		{"", "", "unknown form", false},
		{"Mar 24", "", "unknown form", false},
		{"2025-03-24-05:00", "", "unknown form", false},
		{"20260131", "", "unknown form", false},
		{"46053.5", "", "unknown form", false},
		{"1.76986E+12", "", "unknown form", false},
	} {
		_, err := logtime.Parse(c.text, logtime.Options{Layout: c.layout})
		if api.CodeOf(err) != api.BadField || !strings.Contains(err.Error(), c.want) || logtime.NeedsSetting(err) != c.setting {
			t.Errorf("%q: %v (needs a setting: %t), want %q", c.text, err, logtime.NeedsSetting(err), c.want)
		}
	}
}

func TestLayouts(t *testing.T) {
	o := logtime.Options{Zone: time.UTC, Before: time.Date(2025, 4, 1, 0, 0, 0, 0, time.UTC)}
	for layout, texts := range map[string][]string{
		"dmy":                             {"4/3/2025 2:05:06.5 PM", "04-03-25 14:05:06.5", "04.03.2025 14:05:06.5", "04/03 14:05:06.5", "2025-03-04 14:05:06.5", "Mar 4 14:05:06.5"},
		"mdy":                             {"3/4/2025 2:05:06.5 PM", "03/04/25 14:05:06.5", "03.04.2025 14:05:06.5"},
		"%d/%m/%Y %H:%M:%S":               {"04/03/2025 14:05:06.5", "4/3/2025  14:05:06,5", "2025-03-04T14:05:06.5Z", "1741097106.5"},
		"%y%m%d %H%M%S.%f":                {"250304 140506.500"},
		"%A %-d %B, %l:%M:%S %p %Z":       {"Tuesday 4 March,  3:05:06.5 pm CET"},
		"%Y-%j %T%:z 100%%":               {"2025-063 15:05:06.5+01:00 100%"},
		"t=%s":                            {"t=1741097106.5"},
		"%Y年%m月%d日 %T":                    {"2025年3月4日 14:05:06.5"},
		"02.01.06 15:04:05.000 -0700 MST": {"04.03.25 22:05:06.500 +0800 CST"},
		time.StampMicro:                   {"Mar  4 14:05:06.500000"},
	} {
		if err := logtime.CheckLayout(layout); err != nil {
			t.Error(err)
		}
		o.Layout = layout
		for _, text := range texts {
			check(t, text, o, "2025-03-04T14:05:06.5Z")
		}
	}
	for layout, want := range map[string]string{
		"ymd": "needs a month", "dd/MM/yyyy": "needs a month", "%H:%M": "needs a month", "%F %Q": "directive %Q", "%F %": "directive %",
		"%F %H:%m": "%m twice", "%F %I:%M": "no AM or PM", "%j %T": "no year",
	} {
		if err := logtime.CheckLayout(layout); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", layout, err, want)
		}
	}
}

func TestAbbreviations(t *testing.T) {
	for _, c := range [][3]string{
		{"America/Chicago", "2025-11-02 01:30:00 CDT", "2025-11-02T06:30:00Z"},
		{"America/Chicago", "2025-11-02 01:30:00 CST", "2025-11-02T07:30:00Z"},
		{"Asia/Shanghai", "2025-11-02 09:30:00 CST", "2025-11-02T01:30:00Z"},
		{"Europe/Dublin", "2025-07-01 12:00:00 IST", "2025-07-01T11:00:00Z"},
		{"Europe/London", "2025-07-01 12:00:00 GMT", "2025-07-01T12:00:00Z"},
		{"UTC", "2025-07-01 12:00:00 CEST", "2025-07-01T10:00:00Z"},
	} {
		check(t, c[1], logtime.Options{Zone: zone(t, c[0])}, c[2])
	}
	if _, err := logtime.Parse("2025-07-01 12:00:00 IST", logtime.Options{Zone: time.UTC}); !logtime.NeedsSetting(err) {
		t.Errorf("IST in UTC: %v", err)
	}
	// Without a zone, an abbreviation is refused or means what it means in every zone that uses it.
	for name := range strings.FieldsSeq(`Africa/Lagos Africa/Maputo Africa/Johannesburg Africa/Nairobi America/Anchorage America/Adak America/Chicago
		America/Denver America/Halifax America/Havana America/Los_Angeles America/New_York America/St_Johns Asia/Hong_Kong Asia/Jakarta Asia/Jayapura
		Asia/Jerusalem Asia/Karachi Asia/Kolkata Asia/Makassar Asia/Manila Asia/Seoul Asia/Shanghai Asia/Tokyo Australia/Adelaide Australia/Perth
		Australia/Sydney Europe/Athens Europe/Dublin Europe/Lisbon Europe/Paris Pacific/Auckland`) {
		for _, month := range []time.Month{time.January, time.July} {
			at := time.Date(2025, month, 15, 12, 0, 0, 0, zone(t, name))
			if got, err := logtime.Parse(at.Format(time.UnixDate), logtime.Options{}); got != at.UnixNano() && !logtime.NeedsSetting(err) {
				t.Errorf("%v in %s: %d, %v", at, name, got, err)
			}
		}
	}
}

func TestYears(t *testing.T) {
	for _, c := range [][4]string{
		{"2025", "Pacific/Auckland", "Jan  1 00:00:00", "2024-12-31T11:00:00Z"},
		{"2025", "America/Los_Angeles", "Dec 31 23:59:59", "2026-01-01T07:59:59Z"},
		{"2025-01", "UTC", "Jan 31 23:59:59", "2025-01-31T23:59:59Z"},
		{"2025-01", "UTC", "Feb  1 00:00:00", "2024-02-01T00:00:00Z"},
	} {
		before, err := logtime.ParseYear(c[0])
		if err != nil || !logtime.LacksYear(c[2]) {
			t.Errorf("%q: %v", c, err)
		}
		check(t, c[2], logtime.Options{Zone: zone(t, c[1]), Before: before}, c[3])
	}
	o := logtime.Options{Zone: time.UTC, Before: time.Date(2025, 12, 31, 12, 0, 0, 0, time.UTC)}
	check(t, "Jan  2 12:00:00", o, "2026-01-02T12:00:00Z")
	check(t, "Jan  2 12:00:01", o, "2025-01-02T12:00:01Z")
	check(t, "Feb 29 12:00:00", o, "2024-02-29T12:00:00Z")
	for _, setting := range []string{"", "25", "2025-13", "2025-01-01", "0001"} {
		if _, err := logtime.ParseYear(setting); err == nil || !strings.Contains(err.Error(), "--time-year") {
			t.Errorf("%q: %v", setting, err)
		}
	}
	if logtime.LacksYear("Mon Mar 24 14:42:35 2025") || logtime.LacksYear("soon") {
		t.Error("LacksYear is true of a text that isn't a time without a year")
	}
}

var releasedForms = []string{
	"2026-01-31T12:00:00.123456789Z", "2026-01-31t12:00z", "2026-01-31 12:00:00,5 +01:00", "2026-01-31 12:00:00-05", "2026-01-31 12:00:00 +0530 IST",
	"2026-01-31 12:00 +0300 +03", "2026-01-31T12:00+24:60[Etc/GMT+1]", "2026-01-31 12:00:00 GMT[UTC]", "2026/01/31", "01.02.2026 12:00", "20260131T120000.5+0100",
	"2025-03-30 02:30:00", "2025-10-26 02:30:00", "0001-01-01 00:00", "1969-12-31T23:59:59Z", "31/jan/2026:7:00:00.5 -0500", "Sat, 1 Jan 2026 12:00:00 GMT",
	"sat,  31 JAN 2026 12:00:00 +0100", "1769860800", "1769860800001.5", "1769860800000001", "9223372036854775807", "1.7698608e9", "1.769860800001E+12",
}

func agree(t *testing.T, text string, z *time.Location) {
	got, err := logtime.Parse(text, logtime.Options{Zone: z})
	if want, refused := released(text, z); refused == nil && (err != nil || got != want) {
		t.Errorf("%q: %d, %v, want %d", text, got, err, want)
	}
}

func TestReleased(t *testing.T) {
	r, paris := rand.New(rand.NewPCG(1, 2)), zone(t, "Europe/Paris")
	const alphabet = "00112345699 :.,+-/TZ"
	for _, text := range releasedForms {
		if _, err := released(text, paris); err != nil {
			t.Error(err)
		}
		agree(t, text, paris)
		for range 500 {
			i, j := r.IntN(len(text)), r.IntN(len(alphabet))
			agree(t, text[:i]+alphabet[j:j+r.IntN(2)]+text[i+r.IntN(2):], paris)
		}
	}
}

func FuzzParse(f *testing.F) {
	paris := zone(f, "Europe/Paris")
	for _, text := range releasedForms {
		f.Add(text, "%F %T")
	}
	f.Fuzz(func(t *testing.T, text, layout string) {
		agree(t, text, paris)
		_, err := logtime.Parse(text, logtime.Options{Layout: layout})
		for _, err := range []error{err, logtime.CheckLayout(layout)} {
			if err != nil && api.CodeOf(err) != api.BadField {
				t.Error(err)
			}
		}
	})
}

func BenchmarkParse(b *testing.B) {
	for _, text := range []string{"2026-01-31T12:00:00.123456Z", "1769860800123"} {
		b.Run(text, func(b *testing.B) {
			for b.Loop() {
				_, _ = logtime.Parse(text, logtime.Options{})
			}
		})
		b.Run(text+"/released", func(b *testing.B) {
			for b.Loop() {
				_, _ = released(text, nil)
			}
		})
	}
}
