package reach

import (
	"net/http"
	"os/exec"
)

func get() *http.Request {
	r, _ := http.NewRequest("GET", "/", nil)
	return r
}

func makeDelete(r *http.Request) { r.Method = "DELETE" }

func Requests(c *http.Client) {
	c.Do(get())
	changed, helped := get(), get()
	changed.Method = "DELETE"
	c.Do(changed) // gap
	makeDelete(helped)
	c.Do(helped) // gap
	post, _ := http.NewRequest("POST", "/", nil)
	c.Transport.RoundTrip(post) // gap
	c.Transport.RoundTrip(get())
}

type Transport struct{ next http.RoundTripper }

func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.next.RoundTrip(r.Clone(r.Context()))
}

func Commands() {
	replaced, longer := exec.Command("git", "log"), exec.Command("git", "log")
	replaced.Args = []string{"git", "push"}
	replaced.Run() // gap
	longer.Args = append(longer.Args, "--oneline")
	longer.Run()
	exec.Command("go", "env", "-w", "A=b").Run() // gap
	exec.Command("go", "env", "GOPATH").Run()
}
