package reach

import (
	"log"
	"os"
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func check(what string, err error) {
	if err != nil {
		log.Fatal(what, err)
	}
}

func value[T any](v T, err error) T {
	must(err)
	return v
}

func sometimes(err error, strict bool) {
	if err != nil && strict {
		panic(err)
	}
}

func numbered() (int, error) { return 1, record() }

func MustAfter() {
	must(os.Remove("x")) // recorded
	must(record())
}

func MustBefore() {
	check("record", record())
	os.Remove("x") // recorded
}

func MustValue() int {
	os.Remove("x") // recorded
	return value(numbered())
}

func MustSometimes(strict bool) {
	os.Remove("x") // gap
	sometimes(record(), strict)
}

func MustOther() {
	err := os.Remove("x") // gap
	record()
	must(err)
}

func MustRecovered() {
	defer func() { recover() }()
	os.Remove("x") // gap
	must(record())
}
