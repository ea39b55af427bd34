package cli

import (
	"cmp"
	"os"
	"os/exec"
	"runtime"
	"time"
)

// Browse opens a URL in the user's browser, and reports whether that seems to have worked.
func Browse(page string) bool {
	opener := map[string]string{"darwin": "open", "windows": "rundll32"}[runtime.GOOS]
	browser := exec.Command(cmp.Or(os.Getenv("BROWSER"), opener, "xdg-open"), page)
	if browser.Args[0] == "rundll32" {
		browser.Args = []string{"rundll32", "url.dll,FileProtocolHandler", page}
	}
	if browser.Start() != nil {
		return false
	}
	ended := make(chan error, 1)
	go func() { ended <- browser.Wait() }()
	select {
	case err := <-ended:
		return err == nil
	case <-time.After(time.Second): // it is the browser itself
		return true
	}
}
