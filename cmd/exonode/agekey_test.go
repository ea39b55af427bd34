package main

import (
	"os"

	"filippo.io/age"
	"github.com/rogpeppe/go-internal/testscript"
)

// ageKey implements `agekey NAME`. It writes a private key to NAME.key, as Notepad would save it, and sets $NAME to the public key.
func ageKey(ts *testscript.TestScript, _ bool, args []string) {
	identity, err := age.GenerateX25519Identity()
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs(args[0]+".key"), []byte("\uFEFF# a comment\r\n"+identity.String()+" \r\n"), 0o600))
	ts.Setenv(args[0], identity.Recipient().String())
}
