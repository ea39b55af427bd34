package logtime

import (
	"cmp"
	"time"
)

// abbreviations has the offsets, in minutes, of the abbreviations that have only one meaning. Others need
// Options.Zone: CST is also China's, CDT Cuba's, and PST that of the Philippines.
var abbreviations = map[string]int{
	"WET": 0, "WEST": 60, "CET": 60, "CEST": 120, "MET": 60, "MEST": 120, "MEZ": 60, "MESZ": 120, "EET": 120, "EEST": 180,
	"WAT": 60, "CAT": 120, "SAST": 120, "EAT": 180, "IDT": 180, "PKT": 300,
	"WIB": 420, "WITA": 480, "WIT": 540, "HKT": 480, "SGT": 480, "JST": 540, "KST": 540,
	"AWST": 480, "ACST": 570, "ACDT": 630, "AEST": 600, "AEDT": 660, "NZST": 720, "NZDT": 780,
	"NST": -210, "NDT": -150, "ADT": -180, "BRT": -180, "EST": -300, "EDT": -240, "MST": -420, "MDT": -360, "PDT": -420,
	"AKST": -540, "AKDT": -480, "HST": -600, "HDT": -540,
}

// exampleZone returns a zone to suggest for an abbreviation.
func exampleZone(abbreviation string) string {
	return cmp.Or(map[string]string{
		"CST": "America/Chicago or Asia/Shanghai", "CDT": "America/Chicago", "PST": "America/Los_Angeles",
		"IST": "Asia/Kolkata or Europe/Dublin", "AST": "America/Halifax", "MSK": "Europe/Moscow",
	}[abbreviation], "Europe/London")
}

// instant moves a result of wall into the stamp's zone. It reports whether that zone is known.
func (s *stamp) instant(wall time.Time, zone *time.Location) (time.Time, bool) {
	switch {
	case s.hasOffset:
		return wall.Add(-time.Duration(s.offset) * time.Second), true
	case zone != nil && s.zone == "":
		return time.Date(s.year, time.Month(s.month), s.day, s.hour, s.minute, wall.Second(), s.nano, zone), true
	case zone != nil:
		// On the night when clocks change, the abbreviation tells the two offsets apart.
		for _, near := range []time.Duration{-24 * time.Hour, 24 * time.Hour} {
			if name, offset := wall.Add(near).In(zone).Zone(); name == s.zone {
				return wall.Add(-time.Duration(offset) * time.Second), true
			}
		}
	}
	minutes, ok := abbreviations[s.zone]
	return wall.Add(-time.Duration(minutes) * time.Minute), ok
}
