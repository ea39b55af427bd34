package main

import (
	"bytes"
	"crypto/rand"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// TestDevHidesTheWebhook checks that the nodes of dev get a chat's URL, but not as an argument.
func TestDevHidesTheWebhook(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a cluster; approve.txtar covers the flags")
	}
	t.Parallel()
	secret := rand.Text()
	notified := make(chan struct{})
	notify := sync.OnceFunc(func() { close(notified) })
	chat := listenOn(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/"+secret {
			notify()
		}
	}))
	params := scriptParams(t, "")
	params.Files = []string{"testdata/devwebhook.txtar"}
	params.Cmds["configure"] = func(ts *testscript.TestScript, _ bool, args []string) {
		ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte("webhook-url: "+chat+"/"+secret+"\n"), 0o600))
	}
	params.Cmds["notified"] = func(ts *testscript.TestScript, _ bool, _ []string) {
		select {
		case <-notified:
		case <-time.After(time.Minute):
			ts.Fatalf("the chat got no message")
		}
		for _, file := range sure(filepath.Glob("/proc/[0-9]*/cmdline")) {
			args, _ := os.ReadFile(file) // the process may have ended
			if bytes.Contains(args, []byte(secret)) {
				ts.Fatalf("a process has the arguments %q", args)
			}
		}
	}
	testscript.Run(t, params)
}
