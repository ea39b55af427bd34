package extract

import (
	"bytes"
	"errors"
	"fmt"
)

const (
	maxSteps  = 10_000
	stepStart = `{"step":`
)

// Appendix has the lines between the entries and the last line. Only an extract with Info.WithSteps has any.
type Appendix struct {
	// Steps are the changes of the log's keys. A Reader doesn't look into them.
	Steps []string
}

type stepLine struct {
	Step string `json:"step"`
}

// beginsAppendix reports whether a line is meant as one of the appendix.
func beginsAppendix(line []byte) bool { return bytes.HasPrefix(line, []byte(stepStart)) }

// readAppendix takes the first line after the entries. It returns the appendix, and the line that follows it.
func (r *Reader) readAppendix(line []byte) (a Appendix, last []byte, err error) {
	for bytes.HasPrefix(line, []byte(stepStart)) {
		if len(a.Steps) == maxSteps {
			return a, nil, fmt.Errorf("%w: it has more than %d steps", ErrFormat, maxSteps)
		}
		var l stepLine
		if err := r.decode(line, &l); err != nil {
			return a, nil, err
		}
		a.Steps = append(a.Steps, l.Step)
		if line, err = r.line(); err != nil {
			return a, nil, err
		}
	}
	if !bytes.HasPrefix(line, []byte(lastStart)) {
		return a, nil, fmt.Errorf("%w: line %d is out of order", ErrFormat, r.lines.number)
	}
	return a, line, nil
}

func (w *Writer) writeAppendix() error {
	switch {
	case len(w.Steps) > 0 && !w.withSteps:
		return errors.New("extract: this format has no steps")
	case len(w.Steps) > maxSteps:
		return fmt.Errorf("extract: there are %d steps, but the format allows only %d", len(w.Steps), maxSteps)
	}
	for _, step := range w.Steps {
		if err := w.line(&stepLine{step}); err != nil {
			return err
		}
	}
	return nil
}
