// Package chain has the shape of the real one, so that the tests load quickly.
package chain

type Event struct {
	Kind, Subject string
	Payload       []byte
}
