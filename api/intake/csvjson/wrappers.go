package csvjson

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

// enter moves into the array of records, if the object that begins with b has one.
func (o *objects) enter(b []byte) bool {
	mentioned := func(path string) bool {
		name, _, _ := strings.Cut(path, ".")
		return bytes.Contains(b, []byte(name)) // much faster than decoding
	}
	if o.at.Wrapper != "" || !slices.ContainsFunc(o.Each, mentioned) {
		return false
	}
	d := json.NewDecoder(bytes.NewReader(b))
	open, found := seek(d, o.Each)
	if !found {
		return false
	}
	o.at.Object--
	o.take(int(d.InputOffset()))
	o.at.Wrapper = open
	o.at.Outer = o.at.Arrays
	o.at.Arrays = 1
	return true
}

// seek reads a value up to the opening bracket of the array at one of the paths. It returns the brackets that
// are open around that array. If there is none, it reads the whole value.
func seek(d *json.Decoder, paths []string) (open string, found bool) {
	t, _ := d.Token() // after an error, the object is read as a record, which reports it
	bracket, nests := t.(json.Delim)
	if !nests {
		return "", false
	}
	if bracket == '[' && slices.Contains(paths, "") {
		return "", true
	}
	for i := 0; d.More(); i++ {
		name := strconv.Itoa(i)
		if bracket == '{' {
			t, _ := d.Token()
			name, nests = t.(string)
			if !nests {
				return "", false
			}
		}
		var below []string
		for _, path := range paths {
			if rest, ok := strings.CutPrefix(path+".", name+"."); ok { // names can contain dots
				below = append(below, strings.TrimSuffix(rest, "."))
			}
		}
		before := d.InputOffset()
		if below == nil {
			_ = d.Decode(new(json.RawMessage))
		} else if open, found := seek(d, below); found {
			return bracket.String() + open, true
		}
		if d.InputOffset() == before {
			return "", false
		}
	}
	_, _ = d.Token()
	return "", false
}

// leave skips the end of the array of records, and what follows it in its object. It reports whether that
// is complete.
func (o *objects) leave() (whole bool, _ error) {
	o.kept = o.kept[:0]
	o.take(len("]"))
	rest := nesting{open: []byte(o.at.Wrapper), last: ']'}
	state := incomplete
	for state == incomplete {
		b, err := o.more(0)
		if err != nil { // the array stays open, so the input counts as incomplete
			return false, err
		}
		var n int
		n, state = rest.follow(b)
		o.take(n)
	}
	if state == complete {
		o.at.Arrays = o.at.Outer
		o.at.Wrapper = ""
		o.at.Outer = 0
		o.kept = o.kept[:0]
	}
	return state == complete, nil
}

// brokenWrapper makes p the record for an object with records that breaks off, and continues outside that object.
func (o *objects) brokenWrapper(p Record) Record {
	o.at.Wrapper = ""
	o.at.Outer = 0
	o.at.Arrays = 0
	if o.at.Line == p.At.Line {
		o.at.Object++
	}
	p.Flaw = &Flaw{Message: "the object with the previous records breaks off", Hint: "check whether the input is complete"}
	return o.withRaw(p)
}
