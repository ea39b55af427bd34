package reach

import (
	"fmt"
	"os"
	"sync"
)

// A call with several possible targets records only if all of them do.

type recorders struct{ orNothing, orClosure, orLibrary func() error }

func newRecorders() *recorders {
	if len(os.Args) > 1 {
		return &recorders{record, record, func() error { return record() }}
	}
	return &recorders{func() error { return nil }, func() error { return record() }, os.Stdout.Sync}
}

func OrNothing() error {
	os.Remove("x") // gap
	return newRecorders().orNothing()
}

func OrClosure() error {
	os.Remove("x") // recorded
	return newRecorders().orClosure()
}

func OrLibrary() error {
	os.Remove("x") // gap
	return newRecorders().orLibrary()
}

func ByName(name string) error {
	os.Remove("x") // gap
	return map[string]func(...int) error{"a": recordAll, "b": func(...int) error { return nil }}[name]()
}

func recordAll(...int) error { return nil }

func through(f func() error) error { return f() }

func Chosen() error {
	os.Remove("x") // recorded
	return through(record)
}

func NotChosen() error {
	os.Remove("x") // gap
	return through(func() error { return nil })
}

func Once(once *sync.Once) (err error) {
	os.Remove("x") // gap
	once.Do(func() { err = record() })
	return err
}

func WithinOnce(once *sync.Once) (err error) {
	once.Do(func() {
		if err = record(); err == nil {
			os.Remove("x") // recorded
		}
	})
	return err
}

// The error of a record can be lost.

func Overwritten() (err error) {
	defer func() { err = nil }()
	os.Remove("x") // gap
	return record()
}

func wrap(err *error) {
	if *err != nil {
		*err = fmt.Errorf("wrapped: %w", *err)
	}
}

func Wrapped() (err error) {
	defer wrap(&err)
	defer func() {
		if closed := os.Stdin.Close(); err == nil {
			err = closed
		}
	}()
	os.Remove("x") // recorded
	return record()
}

func Cleared(quiet bool) error {
	wanted := true
	skip := func() { wanted = false }
	os.Remove("x") // gap
	if quiet {
		skip()
	}
	if wanted {
		return record()
	}
	return nil
}

func Swallowed() error {
	defer func() { recover() }()
	os.Remove("x") // gap
	if err := record(); err != nil {
		panic(err)
	}
	return nil
}

func Exited() error {
	defer func() { recover() }()
	os.Remove("x") // recorded
	if err := record(); err != nil {
		os.Exit(1)
	}
	return nil
}

func Converted() (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%v", r)
		}
	}()
	os.Remove("x") // recorded
	if err := record(); err != nil {
		panic(err)
	}
	return nil
}

func LastError(names []string) (err error) {
	for _, name := range names {
		os.Remove(name) // gap
		err = record()
	}
	return err
}

func FirstError(names []string) (first error) {
	for _, name := range names {
		os.Remove(name) // recorded
		if err := record(); first == nil {
			first = err
		}
	}
	return first
}

func Retried() (err error) {
	for range 3 {
		os.Remove("x") // recorded
		if err = record(); err == nil {
			break
		}
	}
	return err
}
