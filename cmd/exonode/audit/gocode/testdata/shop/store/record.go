package store

import (
	"errors"
	"fmt"
	"log"
	"os"
)

// Rule 3: a record is a call whose error is checked, or a function that always makes one.

func (s *Store) Remove(id string) error {
	if err := os.Remove(id); err != nil { // recorded item.remove
		return err
	}
	return s.log.Record("item.remove", id)
}

func (s *Store) Intend(id string) error {
	if err := s.log.Record("item.remove", id); err != nil {
		return fmt.Errorf("record: %w", err)
	}
	return os.Remove(id) // recorded item.remove
}

func (s *Store) Dropped(id string) error {
	if err := os.Remove(id); err != nil { // gap
		return err
	}
	s.log.Record("item.remove", id)
	return nil
}

func (s *Store) Blank(id string) error {
	err := os.Remove(id) // gap
	_ = s.log.Record("item.remove", id)
	return err
}

func (s *Store) Concurrent(id string) error {
	if err := os.Remove(id); err != nil { // gap
		return err
	}
	go s.log.Record("item.remove", id)
	return nil
}

func (s *Store) note(kind, id string) error {
	if kind == "" {
		return errors.New("no kind")
	}
	return s.log.Record("item."+kind, id)
}

func (s *Store) must(kind, id string) {
	if err := s.log.Record(kind, id); err != nil {
		panic(err)
	}
}

func (s *Store) Helper(id string) error {
	if err := os.Remove(id); err != nil { // recorded
		return err
	}
	return s.note("remove", id)
}

func (s *Store) Must(id string) error {
	defer s.must("item.remove", id)
	return os.Remove(id) // recorded item.remove
}

func (s *Store) Deferred(id string) (err error) {
	defer func() {
		if err == nil {
			err = s.log.Record("item.remove", id)
		}
	}()
	return os.Remove(id) // recorded item.remove
}

func (s *Store) DeferredDropped(id string) (err error) {
	defer s.log.Record("item.remove", id)
	return os.Remove(id) // gap
}

func (s *Store) Optional(id string) error {
	if err := os.Remove(id); err != nil { // gap
		return err
	}
	return s.maybe(id)
}

func (s *Store) maybe(id string) error {
	if s.log == nil {
		return nil
	}
	return s.log.Record("item.remove", id)
}

// Rule 4: if the record fails, so must the function.

func (s *Store) OnlyLogged(id string) error {
	if err := os.Remove(id); err != nil { // gap
		return err
	}
	if err := s.log.Record("item.remove", id); err != nil {
		log.Print(err)
	}
	return nil
}

func (s *Store) Branch(id string, quiet bool) error {
	if err := os.Remove(id); err != nil { // gap
		return err
	}
	if quiet {
		return nil
	}
	return s.log.Record("item.remove", id)
}

func (s *Store) Joined(id string) (err error) {
	err = os.Remove(id) // recorded item.remove
	if err == nil {
		err = s.log.Record("item.remove", id)
	}
	if err != nil {
		err = fmt.Errorf("remove %s: %w", id, err)
	}
	return err
}

func (s *Store) Several(ids []string) error {
	var all []error
	for _, id := range ids {
		if err := os.Remove(id); err != nil { // recorded item.remove
			all = append(all, err)
			continue
		}
		if err := s.log.Record("item.remove", id); err != nil {
			all = append(all, err)
		}
	}
	return errors.Join(all...)
}

func (s *Store) Absent(id string) error {
	if err := os.Remove(id); errors.Is(err, os.ErrNotExist) { // recorded item.remove
		return nil
	} else if err != nil {
		return err
	}
	return s.log.Record("item.remove", id)
}

// Errors that are collected, but not returned, are lost.

func (s *Store) Collected(ids []string) error {
	var all []error
	for _, id := range ids {
		if err := os.Remove(id); err != nil { // gap
			return err
		}
		if err := s.log.Record("item.remove", id); err != nil {
			all = append(all, err)
		}
	}
	log.Print(len(all))
	return nil
}

func (s *Store) JoinedOnly(id string) error {
	err := os.Remove(id) // gap
	all := errors.Join(err, s.log.Record("item.remove", id))
	log.Print(all)
	return err
}

func (s *Store) Counted(ids []string) error {
	var all []error
	for _, id := range ids {
		err := os.Remove(id) // recorded item.remove
		if err == nil {
			err = s.log.Record("item.remove", id)
		}
		if err != nil {
			all = append(all, err)
		}
	}
	if len(all) > 0 {
		return fmt.Errorf("%d failed", len(all))
	}
	return nil
}

func (s *Store) Shared(ids []string) error {
	group := make([]error, len(ids))
	for i, id := range ids {
		err := os.Remove(id) // recorded item.remove
		if err == nil {
			err = s.log.Record("item.remove", id)
		}
		group[i] = err
	}
	return errors.Join(group...)
}

// Generic functions are entry points, too, unless the module has instances of them.

func RemoveAs[T ~string](id T) error { return os.Remove(string(id)) } // gap

type Shelf[T any] struct{ items []T }

func (s *Shelf[T]) Save(path string) error { return os.WriteFile(path, nil, 0o600) } // gap

func saveAs[T any](path string, v T) error { return os.WriteFile(path, fmt.Append(nil, v), 0o600) } // recorded item.save

func (s *Store) SaveNumber(path string, n int) error {
	if err := saveAs(path, n); err != nil {
		return err
	}
	return s.log.Record("item.save", path)
}

func die(err error) {
	log.Print(err)
	os.Exit(1)
}

func (s *Store) OrDie(id string) error {
	if err := os.Remove(id); err != nil { // recorded item.remove
		return err
	}
	if err := s.log.Record("item.remove", id); err != nil {
		die(err)
	}
	return nil
}
