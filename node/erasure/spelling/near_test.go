package spelling

import (
	"reflect"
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

// FuzzPassages checks that a pattern finds in its passages all that it would find in the whole text.
func FuzzPassages(f *testing.F) {
	far := strings.Repeat("é-", 200)
	for _, person := range []string{"Ann Lee", "Ann Maria van Lee", "ann@example.org", "+a@example.org", "anna", "Anna Anna"} {
		for _, text := range []string{
			"ann lee", "lee, ann lee, ann", "annanna anna", "ann 𐐨. lee", "maria_-_van_-_lee_-_ann", "lee" + far + "ann",
			"ann+" + strings.Repeat("𐐨", maxTag) + "@example.org", "ann+ann@example.org",
		} {
			f.Add(person, text)
			f.Add(person, far+text+far+text+" "+text+far)
		}
	}
	f.Fuzz(func(t *testing.T, person, text string) {
		p, err := NewPerson([]string{person})
		if err != nil || len(p.Near().patterns[0].form.String()) == 0 {
			return
		}
		pattern := p.Near().patterns[0]
		loose := loosen([]byte(text), nil)
		if got, want := pattern.matches(loose), pattern.form.FindAllIndex(loose, -1); !reflect.DeepEqual(got, want) {
			t.Errorf("%q in %q: got %v, want %v", person, loose, got, want)
		}
	})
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
