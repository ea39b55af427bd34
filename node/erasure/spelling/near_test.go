package spelling

import (
	"strings"
	"testing"
)

func TestNearMisses(t *testing.T) {
	for _, c := range []struct{ person, text, want string }{
		{"tester01", `{"user":"Tester01"}`, "Tester01"},
		{`CORP\tester`, `{"user":"corp\\TESTER"}`, `corp\TESTER`},
		{"ann@example.org", `to Ann+shop@example.org.`, "Ann+shop@example.org"},
		{"ann+shop@example.org", `ann@example.org`, "ann@example.org"},
		{"Zoë Müller", `by Zoe Muller, and ZOE MUELLER`, "Zoe Muller|ZOE MUELLER"},
		{"Zoe Muller", `{"name":"M\u00fcller, Zo\u00eb"}`, "Müller, Zoë"},
		{"Rene", "Rene\u0301 came", "Rene\u0301"},
		{"Lukasz Sorensen", `?q=%C5%81ukasz+S%C3%B8rensen`, "Łukasz Sørensen"},
		{"Ann van Dijk", "van Dijk,\nAnn", "van Dijk, Ann"},
		{"Lee, Ann", `{"login":"ann.lee"}`, "ann.lee"},
		{"Ann O'Brien", `Ann OBrien`, "Ann OBrien"},
		{"John Smith", `John A. Smith`, "John A. Smith"},
		{"John Adam Smith", `Smith, John`, "Smith, John"},
		{"María García López", `Maria Garcia`, "Maria Garcia"},
		{"Søren Ågård", `Soeren Aagaard`, "Soeren Aagaard"},
		{"Doe", `do not`, ""},
		{"tester01", `Tester011`, ""},
		{"patient/1", `patient/10 patient/1-2`, ""},
		{"Ann Lee", `Leeds, Anna`, ""},
		{"ann@example.org", `joann+shop@example.org`, ""},
		{"a(\xff", "b", ""},
	} {
		p, err := NewPerson([]string{c.person})
		if err != nil || p.In([]byte(c.text)) == Whole {
			t.Errorf("%q in %q is no miss: %v", c.person, c.text, err)
			continue
		}
		if got := strings.Join(p.Near().In([]byte(c.text)), "|"); got != c.want {
			t.Errorf("%q in %q: got %q, want %q", c.person, c.text, got, c.want)
		}
	}
}

func TestPartsOfNames(t *testing.T) {
	for _, c := range []struct {
		value, text string
		want        bool
	}{
		{"Zoë Müller", "Mueller v. North Clinic", true},
		{"Zoë Müller", "caseMuller2027", true},
		{"Zoë Müller", "/people/zoemuller", true},
		{"Ann Lee", "Lee's complaint", true},
		{"ann.lee+shop@example.org", "hold-lee", true},
		{"patient/71", "visit-Patient-71-3", true},
		{"patient/4217", "file 4217", true},
		{`CORP\tester`, "tester left", true},
		{"山田太郎", "山田様の依頼", true},
		{"john.smith84@example.org", "Smith v. Clinic", true},
		{"jsmith@example.org", "Smith v. Clinic", true},
		{"JohnSmith2", "Smith v. Clinic", true},
		{"Sean O'Brien", "OBrien case", true},
		{"Anna Müller", "Müllers Klage", true},
		{"Jane Doe", "do not delete", false},
		{"P-2026-0042", "DSR-2026-17", false},
		{"Ann Lee", "annual review in Leeds", false},
		{"Ann van Dijk", "the stolen van", false},
		{"ann@example.org", "example.org/shop", false},
		{"patient/71", "a patient's request 71", false},
		{"user-4217", "a user asked", false},
		{"Ed Lee", "0a1ed2b3c4d5e6f708192a3b4c5d6e7f", false},
		{"", "anything", false},
	} {
		if got := NewParts([]string{c.value}).In(c.text); got != c.want {
			t.Errorf("a part of %q in %q: got %v", c.value, c.text, got)
		}
	}
}
