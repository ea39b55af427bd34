package extract

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestAppendix(t *testing.T) {
	l := shop(1, 10)
	write := func(info Info, steps ...string) (string, error) {
		var out strings.Builder
		info.Chain = l.id
		w := must(NewWriter(&out, info, FromTiles(l.tiles())))
		check(w.Add(&l.records[1], Marks{}))
		w.Steps = steps
		err := w.Close(l.note(600), nil)
		return out.String(), err
	}
	steps := []string{string(generation(1).step(2, 0, 100).Bytes()), string(generation(2).step(3, 100, 200).Bytes())}
	text := must(write(Info{WithSteps: true, ErasableNames: true}, steps...))
	r := must(Verify(strings.NewReader(text), Options{}))
	if !r.WithSteps || !slices.Equal(r.End.Steps, steps) {
		t.Errorf("read the steps %q from:\n%s", r.End.Steps, text)
	}
	if _, err := write(Info{}, steps...); err == nil {
		t.Error("it wrote steps into a format that has none")
	}

	lines := strings.SplitAfter(text, "\n")
	first, entry, step, last := lines[0], lines[1], lines[3], lines[4]
	must(Verify(strings.NewReader(first+entry+strings.Repeat(step, maxRepeats)+last), Options{}))
	for name, altered := range map[string]string{
		"another format":       strings.Replace(text, stepsSuffix, "", 1),
		"before an entry":      first + step + entry + last,
		"after the last line":  first + entry + last + step,
		"no last line":         first + entry + step,
		"a further member":     first + entry + strings.Replace(step, `"}`, `","size":1}`, 1) + last,
		"more than is allowed": first + entry + strings.Repeat(step, maxRepeats+1) + last,
	} {
		if _, err := Verify(strings.NewReader(altered), Options{}); !errors.Is(err, ErrFormat) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
