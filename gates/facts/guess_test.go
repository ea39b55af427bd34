package facts

import "testing"

func TestReadWritten(t *testing.T) {
	for text, want := range map[string]string{
		"1,250.00": "1250", "1.250,50": "1250.5", "1 250,5": "1250.5", "1'250.25": "1250.25", "12,34,567": "1234567",
		"1,250": "1250", "1.250": "1250", "1,25": "1.25", "0,125": "0.125", "1250,500": "1250.5",
		" 5 ": "5", "+5": "5", "-$1,250": "-1250", "$-5": "-5", "12,50 €": "12.5",
		"": "", "$": "", "n/a": "", "acme-7": "", "7 EUR": "", "1,2,3": "", "10.0.0.1": "", "--5": "", "2027-01-09": "",
	} {
		got, ok := readWritten(text)
		number, valid := readDecimal(want)
		if ok != valid || ok && got.compare(&number) != 0 {
			t.Errorf("%q is %+v (%t), want %q", text, got, ok, want)
		}
	}
}
