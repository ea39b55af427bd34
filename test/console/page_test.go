package console

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"mime"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/fetch"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
)

var (
	shots = flag.String("shots", "", "`directory` for screenshots")
	live  = flag.Bool("live", false, "take scripts and styles from the source tree, so that changing them needs no build")
)

// patience limits each step. It is generous, since no test here measures time.
const patience = 90 * time.Second

// page is a tab in its own browser. The test fails if the page throws, or violates its content security policy.
type page struct {
	t         testing.TB
	ctx       context.Context
	downloads string
	saved     chan string // names of downloaded files

	mu   sync.Mutex
	sent []*network.Request
	// fileName is the name that the page gave its last download.
	fileName string
}

func address(api, token, view string) string {
	if token != "" {
		view = "token=" + token + "&to=" + url.QueryEscape(view)
	}
	return "http://" + api + "/ui/#" + view
}

// newPage starts a browser in Berlin's time zone. more can change that, or add flags.
func newPage(t testing.TB, more ...chromedp.ExecAllocatorOption) *page {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.NoSandbox, chromedp.WSURLReadTimeout(patience),
		chromedp.Flag("no-proxy-server", true), chromedp.Flag("disable-component-update", true), chromedp.DisableGPU,
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost"), // the browser calls nobody else
		chromedp.Env("TZ=Europe/Berlin"))
	ctx, end := chromedp.NewExecAllocator(context.Background(), append(options, more...)...)
	ctx, _ = chromedp.NewContext(ctx, chromedp.WithErrorf(func(string, ...any) {})) // about events of newer browsers
	p := &page{t: t, ctx: ctx, downloads: t.TempDir(), saved: make(chan string, 16)}
	t.Cleanup(end)
	chromedp.ListenTarget(ctx, p.observe)
	if err := chromedp.Run(ctx); err != nil {
		t.Fatalf("start Chromium: %v", err)
	}
	p.do(chromedp.EmulateViewport(1440, 900), emulation.SetFocusEmulationEnabled(true),
		browser.SetDownloadBehavior(browser.SetDownloadBehaviorBehaviorAllowAndName).WithDownloadPath(p.downloads).WithEventsEnabled(true))
	if *live {
		p.do(fetch.Enable().WithPatterns([]*fetch.RequestPattern{{URLPattern: "*/ui/*.js"}, {URLPattern: "*/ui/*.css"}}))
	}
	return p
}

func (p *page) observe(event any) {
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		p.t.Errorf("the page threw: %v", e.ExceptionDetails)
	case *runtime.EventConsoleAPICalled:
		if e.Type == runtime.APITypeError {
			p.t.Errorf("the page logged: %s", e.Args[0].Description)
		}
	case *log.EventEntryAdded:
		if e.Entry.Source == log.SourceSecurity {
			p.t.Errorf("the browser reports: %s", e.Entry.Text)
		}
	case *network.EventRequestWillBeSent:
		if name := emptyFilter(e.Request); name != "" {
			p.t.Errorf("the page sent the empty filter %s to %s", name, e.Request.URL)
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.sent = append(p.sent, e.Request)
	case *browser.EventDownloadWillBegin:
		p.fileName = e.SuggestedFilename // saved publishes it
	case *browser.EventDownloadProgress:
		if e.State == browser.DownloadProgressStateCompleted {
			p.saved <- e.GUID
		}
	case *fetch.EventRequestPaused:
		_, name, _ := strings.Cut(e.Request.URL, "/ui/")
		var answer chromedp.Action = fetch.ContinueRequest(e.RequestID)
		if content, err := os.ReadFile("../../node/server/console/ui/" + name); err == nil {
			answer = fetch.FulfillRequest(e.RequestID, 200).WithBody(base64.StdEncoding.EncodeToString(content)).
				WithResponseHeaders([]*fetch.HeaderEntry{{Name: "Content-Type", Value: mime.TypeByExtension(filepath.Ext(name))}})
		}
		go chromedp.Run(p.ctx, answer) // fails only if the tab is gone
	}
}

// requests returns the requests that the page has sent.
func (p *page) requests() []*network.Request {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sent[:len(p.sent):len(p.sent)]
}

func (p *page) do(actions ...chromedp.Action) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, patience+5*time.Second)
	defer cancel()
	if err := chromedp.Run(ctx, actions...); err != nil {
		p.t.Fatal(err)
	}
}

func (p *page) visit(address string) { p.t.Helper(); p.do(chromedp.Navigate(address)) }

// show changes the view, as a link does.
func (p *page) show(view string) { p.t.Helper(); p.eval(nil, `location.hash = %s`, view) }

// eval evaluates JavaScript, awaits its result, and decodes that into out unless it is nil. Each %s in the script
// becomes an argument's JSON.
func (p *page) eval(out any, script string, args ...any) {
	p.t.Helper()
	p.do(chromedp.Evaluate(withArgs(script, args), out, func(e *runtime.EvaluateParams) *runtime.EvaluateParams { return e.WithAwaitPromise(true) }))
}

func withArgs(script string, args []any) string {
	if len(args) == 0 {
		return script
	}
	literals := make([]any, len(args))
	for i, arg := range args {
		literals[i], _ = json.Marshal(arg)
	}
	return fmt.Sprintf(script, literals...)
}

// until waits until an expression is true. It is evaluated for each frame.
func (p *page) until(expression string, args ...any) {
	p.t.Helper()
	expression = withArgs(expression, args)
	var ok bool
	p.eval(&ok, `new Promise((resolve) => {
		setTimeout(resolve, `+fmt.Sprint(patience.Milliseconds())+`, false);
		const test = () => (`+expression+`) ? resolve(true) : requestAnimationFrame(test);
		test();
	})`)
	if !ok {
		p.t.Fatalf("never true: %s\nThe page says:\n%s", expression, p.text("body"))
	}
}

// text returns the visible text of the first element that matches a selector.
func (p *page) text(selector string) (text string) {
	p.t.Helper()
	p.eval(&text, `document.querySelector(%s)?.innerText ?? ""`, selector)
	return text
}

// sees waits until the page shows each text.
func (p *page) sees(texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		p.until(`document.body.innerText.includes(%s)`, text)
	}
}

// click waits for a visible, enabled control with a text or label, and clicks it with the mouse. The page polls,
// so the control may move just then. Such a click is cancelled and repeated.
func (p *page) click(label string) {
	p.t.Helper()
	for {
		p.until(`window.target = [...document.querySelectorAll("button, a, summary, [role=button]")].find((e) =>
			e.checkVisibility() && !e.matches(":disabled") && [e.textContent.trim(), e.ariaLabel].includes(%s))`, label)
		var at struct{ X, Y float64 }
		p.eval(&at, `(() => {
			target.scrollIntoView({block: "nearest", inline: "nearest"});
			const box = target.getBoundingClientRect();
			let hit = false;
			const guard = (event) => {
				if (!(hit ||= target.contains(event.target))) event.preventDefault(), event.stopPropagation();
			};
			addEventListener("click", guard, true);
			window.clicked = () => {
				removeEventListener("click", guard, true);
				const {x, y, width} = target.getBoundingClientRect();
				return hit ? "hit" : box.width && x === box.x && y === box.y && width === box.width ? "covered" : "moved";
			};
			return {x: box.x + box.width / 2, y: box.y + box.height / 2};
		})()`)
		p.do(chromedp.MouseClickXY(at.X, at.Y))
		outcome := "hit" // the evaluation fails if the click loads a page
		_ = chromedp.Run(p.ctx, chromedp.Evaluate(`clicked()`, &outcome))
		switch outcome {
		case "hit":
			return
		case "covered":
			p.t.Fatalf("%q can't be clicked. The page says:\n%s", label, p.text("body"))
		}
	}
}

// doubleClick waits for a control with a text or label, and clicks twice at its place.
func (p *page) doubleClick(label string) {
	p.t.Helper()
	p.until(`window.target = [...document.querySelectorAll("button, [role=button]")].find((e) =>
		e.checkVisibility() && !e.matches(":disabled") && [e.textContent.trim(), e.ariaLabel].includes(%s))`, label)
	var at point
	p.eval(&at, `(({x, y, width, height}) => ({x: x + width / 2, y: y + height / 2}))(target.getBoundingClientRect())`)
	p.do(chromedp.MouseClickXY(at.X, at.Y), chromedp.MouseClickXY(at.X, at.Y, chromedp.ClickCount(2)))
}

// sentTo returns how many requests the page has sent to a path.
func (p *page) sentTo(path string) (n int) {
	for _, r := range p.requests() {
		if r.Method != "OPTIONS" && strings.HasSuffix(r.URL, path) {
			n++
		}
	}
	return n
}

// fill waits for a visible field whose label starts with a text, focuses it, and replaces its value.
func (p *page) fill(label, value string) {
	p.t.Helper()
	p.until(`window.target = [...document.querySelectorAll("input, textarea, select")].find((e) =>
		e.checkVisibility() && (e.labels[0]?.textContent ?? e.ariaLabel ?? "").trim().startsWith(%s))`, label)
	p.eval(nil, `target.focus(); target.value = %s; for (const name of ["input", "change"]) target.dispatchEvent(new Event(name, {bubbles: true}))`, value)
}

// press types keys, such as kb.Enter.
func (p *page) press(keys string) { p.t.Helper(); p.do(chromedp.KeyEvent(keys)) }

// download clicks a control, and returns the file that it saves.
func (p *page) download(label string) string {
	p.t.Helper()
	p.click(label)
	select {
	case name := <-p.saved:
		content, err := os.ReadFile(filepath.Join(p.downloads, name))
		if err != nil {
			p.t.Fatal(err)
		}
		return string(content)
	case <-time.After(patience):
		p.t.Fatalf("%q saved no file. The page says:\n%s", label, p.text("body"))
		return ""
	}
}

// downloadMatches saves the search in Events with a button of the dialog Download.
func (p *page) downloadMatches(label string) string {
	p.t.Helper()
	p.click("Download…")
	content := p.download(label)
	p.closeDialog()
	return content
}

// savedAs checks the name of the last download. DATE in the pattern stands for a day.
func (p *page) savedAs(pattern string) {
	p.t.Helper()
	if !regexp.MustCompile("^" + strings.Replace(pattern, "DATE", `\d{4}-\d\d-\d\d`, 1) + "$").MatchString(p.fileName) {
		p.t.Errorf("the file is named %q, want %s", p.fileName, pattern)
	}
}

// neverSent checks that no address, and no body of a request so far, has a text.
func (p *page) neverSent(text string) {
	p.t.Helper()
	for _, r := range p.requests() {
		sent := r.URL + r.URLFragment
		for _, part := range r.PostDataEntries {
			body, _ := base64.StdEncoding.DecodeString(part.Bytes) // the browser has encoded it
			sent += string(body)
		}
		if strings.Contains(sent, text) {
			p.t.Errorf("the page sent %q to %s", text, r.URL)
		}
	}
}

func (p *page) closeDialog() {
	p.t.Helper()
	p.eval(nil, `document.querySelector("dialog header button").click()`)
}

// looks checks that the page fits a wide and a narrow screen, and keeps the rules of rules_test.go. With -shots, it saves
// a picture of each width in each colour scheme.
func (p *page) looks(name string) {
	p.t.Helper()
	for _, size := range []struct {
		name          string
		width, height int64
	}{{"narrow", 390, 844}, {"wide", 1440, 900}} {
		p.do(chromedp.EmulateViewport(size.width, size.height))
		var faults []string
		p.eval(&faults, `new Promise((r) => requestAnimationFrame(() => requestAnimationFrame(r))).then(() => [
			...[...document.querySelectorAll("html, .view")].filter((e) => e.scrollWidth > e.clientWidth).map((e) => "scrolls sideways: " + e.className),
			...[...document.querySelectorAll("button, a, input, select, textarea, [role=button], [role=img]")]
				.filter((e) => e.checkVisibility() && !(e.ariaLabel || e.labels?.length || e.textContent.trim())).map((e) => "has no name: " + e.outerHTML)])`)
		faults = append(faults, p.brokenRules()...)
		if len(faults) > 0 {
			p.t.Errorf("%s, %s: %q", name, size.name, faults)
		}
		p.shoot(name + "-" + size.name)
	}
}

// shoot saves a picture of the page in each colour scheme, if -shots is set.
func (p *page) shoot(name string) {
	p.t.Helper()
	for _, scheme := range []string{"dark", "light"} {
		if *shots == "" {
			break
		}
		var png []byte
		p.do(emulation.SetEmulatedMedia().WithFeatures([]*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}), chromedp.CaptureScreenshot(&png))
		if err := os.WriteFile(filepath.Join(*shots, name+"-"+scheme+".png"), png, 0o644); err != nil {
			p.t.Fatal(err)
		}
	}
}

// reloaded waits until the page in which window.stale was set has given way to another.
func (p *page) reloaded() {
	p.t.Helper()
	for stale, due := true, time.Now().Add(patience); stale; {
		if time.Now().After(due) {
			p.t.Fatal("the page didn't reload")
		}
		_ = chromedp.Run(p.ctx, chromedp.Evaluate(`Boolean(window.stale) || !document.body`, &stale)) // fails while the page loads
	}
}
