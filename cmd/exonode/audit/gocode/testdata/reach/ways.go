// Package reach has changes that are recorded for one caller, and that also run in another way.
package reach

import (
	"context"
	"flag"
	"net/http"
	"os"
	"reflect"
	"sync"
	"text/template"
	"time"
)

func record() error { return nil }

func inLibraryField() { os.Remove("x") }           // gap
func inMap()          { os.Remove("x") }           // gap
func inTemplate() int { os.Remove("x"); return 0 } // gap
func inSyncMap()      { os.Remove("x") }           // gap
func inChannel()      { os.Remove("x") }           // gap
func inInit()         { os.Remove("x") }           // gap
func inGeneric()      { os.Remove("x") }           // gap
func afterScan()      { os.Remove("x") }           // gap
func afterGlobal()    { os.Remove("x") }           // gap
func beforeExit()     { os.Remove("x") }           // gap
func beforeError()    { os.Remove("x") }           // gap
func replayed()       { os.Remove("x") }           // recorded
func onlyRecorded()   { os.Remove("x") }           // recorded

type (
	reflected struct{}
	carried   struct{}
	served    struct{}
)

func (reflected) Wipe()                                     { os.Remove("x") } // gap
func (carried) Wipe()                                       { os.Remove("x") } // gap
func (served) ServeHTTP(http.ResponseWriter, *http.Request) { os.Remove("x") } // gap

func All() error {
	if err := record(); err != nil {
		return err
	}
	inLibraryField()
	inMap()
	inTemplate()
	inSyncMap()
	inChannel()
	inInit()
	inGeneric()
	afterScan()
	afterGlobal()
	beforeExit()
	beforeError()
	replayed()
	onlyRecorded()
	journal{}.add()
	reflected{}.Wipe()
	carried{}.Wipe()
	served{}.ServeHTTP(nil, nil)
	return nil
}

func init() { inInit() }

var (
	jobs   = map[string]func(){"a": inMap}
	shared sync.Map
	queue  = make(chan func(), 1)
	broken error
)

func apply[F ~func()](f F) { go f() }

func Register(ctx context.Context, set *flag.FlagSet, server *http.Server) context.Context {
	set.Usage = inLibraryField
	server.Handler = served{}
	time.AfterFunc(time.Second, jobs["a"])
	template.New("").Funcs(template.FuncMap{"a": inTemplate})
	shared.Store("a", inSyncMap)
	queue <- inChannel
	apply(inGeneric)
	reflect.ValueOf(reflected{}).Method(0).Call(nil)
	return context.WithValue(ctx, "a", carried{})
}

func Work(ctx context.Context) {
	f, _ := shared.Load("a")
	f.(func())()
	time.AfterFunc(time.Second, <-queue)
	ctx.Value("a").(interface{ Wipe() }).Wipe()
}

func Scan(row interface{ Scan(...any) error }) {
	var found bool
	row.Scan(&found)
	if found {
		afterScan()
	}
}

func Global() {
	if broken == nil {
		afterGlobal()
	}
}

func Exit(quiet bool) error {
	beforeExit()
	if quiet {
		os.Exit(0)
	}
	return record()
}

func Fail(wrong bool) error {
	if wrong {
		beforeError()
		return os.ErrPermission
	}
	return record()
}

func Undo() error {
	if err := record(); err != nil {
		os.Remove("x") // recorded
		return err
	}
	return nil
}

func Never() { unreached(false) }

func unreached(really bool) {
	if really {
		os.Remove("x") // gap
	}
}

func Value() any {
	return template.FuncMap{"a": os.Remove} // gap
}

func Replay() {
	//exonode:exempt it repeats what the journal has
	reflect.ValueOf(replayed).Call(nil)
	later(journal{}.add)
	later(journal{}.drop)
	replays["a"](1)
}

type journal struct{}

func (journal) add() { os.Remove("x") } // recorded

func (journal) drop() { os.Remove("x") } // exempt

var replays = map[string]func(int){}

func later(f func()) {
	replays["a"] = func(int) {
		f() //exonode:exempt it repeats what the journal has
	}
}

func audited(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if record() == nil {
			next.ServeHTTP(w, r)
		}
	})
}

func plain(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { next.ServeHTTP(w, r) })
}

func guarded(http.ResponseWriter, *http.Request) { os.Remove("x") } // recorded
func both(http.ResponseWriter, *http.Request)    { os.Remove("x") } // gap

func Routes(mux *http.ServeMux) {
	mux.Handle("/a", audited(http.HandlerFunc(guarded)))
	mux.Handle("/b", audited(http.HandlerFunc(both)))
	mux.Handle("/c", plain(http.HandlerFunc(both)))
}
