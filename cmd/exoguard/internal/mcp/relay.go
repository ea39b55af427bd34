// Package mcp is `exoguard mcp`: a relay between an MCP client and a server on standard input and output. It
// passes on every line unchanged, except calls and definitions of tools that the cluster hasn't permitted, and
// lines that could hide them. In the handshake, it only declares that the list of tools can change, so it serves
// every version of the protocol.
package mcp

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"
	"sync"
	"time"

	"github.com/exonode/exonode/api"
	"github.com/exonode/exonode/cmd/exoguard/internal/guard"
)

// patience is how long a message waits for the cluster's answer about an earlier one, before it overtakes that.
// With a healthy cluster, messages therefore keep their order.
const patience = 250 * time.Millisecond

// config describes a relay.
type config struct {
	guard *guard.Guard
	// chainID returns the ID of the cluster's chain.
	chainID func(context.Context) (string, error)
	// server is the server's name. launch tells servers apart whose names were guessed, and is otherwise empty.
	server, launch string
	// state is the directory of accepted definitions.
	state, cwd string
	log        *log.Logger
}

// relay connects one client to one server. One goroutine runs fromClient, and another fromServer.
type relay struct {
	config
	session            string
	toClient, toServer *lines
	tools              *definitions

	// ctx limits requests to the cluster. It outlasts the server, so that outcomes are still reported.
	ctx    context.Context
	cancel context.CancelFunc
	// clientGone is closed at the end of the client's input, and serverGone by stop.
	clientGone, serverGone chan struct{}
	// work counts the goroutines that talk to the cluster, and checks those that may still forward a call.
	work, checks sync.WaitGroup

	// lastCall belongs to fromClient, and lastList to fromServer. They are set under mu.
	lastCall, lastList turn

	mu sync.Mutex // never held during I/O
	// calls holds the calls that await a response, also under the IDs of requests about their tasks.
	calls map[requestID]*call
	// parked holds the permitted calls that a later request continues.
	parked []*call
	// lists holds the tools/list requests that await a response.
	lists map[requestID]*listing
	// listening holds the subscriptions that include changes of tools. legacy reports an initialize request.
	listening map[requestID][]byte
	legacy    bool
	// greeting holds the requests for the server's capabilities that await a response.
	greeting map[requestID]bool
	// outage is the last time that a call got no answer from the cluster, and outageErr the reason.
	outage    time.Time
	outageErr error
}

func newRelay(c config, toClient, toServer io.WriteCloser) *relay {
	r := &relay{
		config: c, session: "mcp-" + rand.Text(), toClient: &lines{w: toClient}, toServer: &lines{w: toServer},
		clientGone: make(chan struct{}), serverGone: make(chan struct{}),
		calls: map[requestID]*call{}, lists: map[requestID]*listing{}, listening: map[requestID][]byte{}, greeting: map[requestID]bool{},
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.tools = &definitions{relay: r, listed: map[string]*definition{}, accepted: map[string]string{}, opening: map[string]bool{}}
	r.work.Go(r.tools.poll)
	return r
}

// turn is a message's place in a queue. The zero value is over.
type turn struct {
	began time.Time
	over  chan struct{}
}

func newTurn() turn { return turn{time.Now(), make(chan struct{})} }

func (t turn) wait() {
	if t.over != nil {
		<-t.over
	}
}

// waitBriefly waits until the turn is over, or has lasted too long.
func (t turn) waitBriefly() {
	if left := patience - time.Since(t.began); left > 0 {
		select {
		case <-t.over:
		case <-time.After(left):
		}
	}
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// eachLine calls f with each line and its line break, until the input ends or f fails. Lines have no limit.
func eachLine(in io.Reader, f func(line []byte) error) {
	for r := bufio.NewReaderSize(in, 64<<10); ; {
		line, err := r.ReadBytes('\n')
		if len(line) > 0 && f(line) != nil || err != nil {
			return
		}
	}
}

// fromClient relays the client's input. At its end, it closes the server's, after the calls that may still pass.
func (r *relay) fromClient(in io.Reader) {
	eachLine(in, r.clientLine)
	close(r.clientGone)
	r.checks.Wait()
	r.toServer.close()
}

func (r *relay) clientLine(line []byte) error {
	value := trim(line)
	if is(value, '[') {
		return r.clientBatch(line, value)
	}
	m, err := parse(value)
	id := idOf(m.object["id"])
	r.mu.Lock()
	if m.method != "" && r.calls[id] != nil {
		err = errors.New("a call with its ID is in progress")
	}
	r.mu.Unlock()
	switch {
	case len(bytes.Trim(line, space)) == 0:
	case bytes.HasPrefix(line, []byte(byteOrderMark)):
		r.reject(m, errors.New("it begins with a byte order mark"))
		return nil
	case err != nil:
		r.reject(m, err)
		return nil
	case m.method == methodCall:
		r.begin(line, m)
		return nil
	case m.method == methodCancelled:
		if !r.cancelled(idOf(at(m.object["params"], "requestId"))) {
			return nil
		}
	case m.method != "":
		r.lastCall.waitBriefly()
		r.note(m, id)
	}
	return r.toServer.send(line)
}

// clientBatch relays a batch, which only version 2025-03-26 has, unless it concerns tools.
func (r *relay) clientBatch(line, batch []byte) error {
	const reason = "exoguard refused this batch: send tools/call and tools/list on lines of their own, and repeat no key"
	var answers [][]byte
	plain := bytes.IndexByte(batch, '\r') < 0
	for _, element := range parts(batch) {
		m, err := parse(element)
		plain = plain && err == nil && m.method != methodCall && m.method != methodList
		if m.method != "" && idOf(m.object["id"]) != "" {
			answers = append(answers, bytes.TrimSpace(failure(m.object["id"], codeInvalid, reason)))
		}
	}
	if plain {
		r.lastCall.waitBriefly()
		return r.toServer.send(line)
	}
	r.log.Print(strings.TrimPrefix(reason, "exoguard "))
	if len(answers) > 0 {
		r.answer(fmt.Appendf(nil, "[%s]\n", bytes.Join(answers, []byte(","))))
	}
	return nil
}

// reject answers a line of the client that the server must not see.
func (r *relay) reject(m message, why error) {
	r.log.Printf("refused a message of the client: %v", why)
	reason := "exoguard refused this message: " + why.Error()
	switch id := m.object["id"]; {
	case m.object == nil:
		r.answer(failure(nil, codeParse, reason))
	case idOf(id) == "" || m.object["result"] != nil || m.object["error"] != nil:
		r.answer(failure(nil, codeInvalid, reason))
	default:
		r.answer(failure(id, codeInvalid, reason))
	}
}

// answer sends a line of the guard's own. If the client has gone, fromServer notices that.
func (r *relay) answer(line []byte) { _ = r.toClient.send(line) }

// note remembers the client's requests whose responses matter to the guard.
func (r *relay) note(m message, id requestID) {
	if id == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	params := m.object["params"]
	switch m.method {
	case "initialize", "server/discover":
		r.legacy = r.legacy || m.method == "initialize"
		r.greeting[id] = true
	case methodList:
		if r.lists[id] == nil {
			r.lists[id] = &listing{done: make(chan struct{})}
		}
	case methodListen:
		if string(at(params, "notifications", "toolsListChanged")) == "true" {
			r.listening[id] = m.object["id"]
		}
	case "tasks/get", "tasks/result", "tasks/cancel":
		r.followTask(id, m.method, text(at(params, "taskId")))
	}
}

// fromServer relays the server's output until it ends, or the client no longer reads.
func (r *relay) fromServer(out io.Reader) {
	eachLine(out, r.serverLine)
	r.lastList.wait()
}

func (r *relay) serverLine(line []byte) error {
	value := trimLoosely(line)
	if is(value, '[') { // the answer to a batch, which can't have asked for tools
		for _, element := range parts(value) {
			if _, result, err := parseServer(element); err != nil && toolsKey().Match(line) || is(result["tools"], '[') {
				r.withhold(line, message{}, errors.New("it is a batch"))
				return nil
			}
		}
		return r.toClient.send(line)
	}
	m, result, err := parseServer(value)
	if err != nil && toolsKey().Match(line) {
		r.withhold(line, m, err)
		return nil
	}
	id := idOf(m.object["id"])
	responds := m.object["result"] != nil || m.object["error"] != nil
	if declared := r.declare(value, m, id, responds); declared != nil {
		r.lastList.waitBriefly()
		return r.toClient.send(bytes.Replace(line, value, declared, 1))
	}
	switch {
	case responds && r.responded(id, m, result):
	case responds && r.review(line, value, m, result):
		return nil
	case m.method == methodChanged:
		r.tools.notices.Add(1)
	case m.method == methodCancelled:
		r.mu.Lock()
		delete(r.listening, idOf(at(m.object["params"], "requestId")))
		r.mu.Unlock()
	}
	r.lastList.waitBriefly()
	return r.toClient.send(line)
}

// parseServer is parse for a message that may hold a list of tools. It also returns the members of the result.
func parseServer(value []byte) (message, object, error) {
	m, err := parse(value)
	result, inner := members(m.object["result"], "tools")
	for key := range m.object {
		if fold(key) == "tools" { // for a client that ignores line breaks, this line may be a result
			err = errSyntax
		}
	}
	return m, result, errors.Join(err, inner)
}

// withhold drops a line of the server in which a client might find definitions that the guard can't.
func (r *relay) withhold(line []byte, m message, why error) {
	r.log.Printf("withheld a line of the server that may list tools: %v: %.200q", why, line)
	id := idOf(m.object["id"])
	l := r.takeListing(id)
	if l != nil {
		l.err = why
		close(l.done)
	}
	if m.method == "" && id != "" && !r.ownID(id) {
		r.responded(id, m, nil)
		r.answer(failure(m.object["id"], codeInternal, "exoguard withheld the server's response: "+why.Error()))
	}
}

// declare returns a server's message so that it promises notices of changed tools, or nil if it needs no change. Clients
// ignore notices that weren't declared, and an approval changes the list even if the server never does.
func (r *relay) declare(value []byte, m message, id requestID, responds bool) []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case responds && r.greeting[id]:
		delete(r.greeting, id)
		if r.lists[id] == nil && r.calls[id] == nil && at(m.object["result"], "tools") == nil {
			return enable(value, "result", "capabilities", "tools", "listChanged")
		}
	case m.method == methodListening && r.listening[idOf(at(m.object["params"], "_meta", metaPrefix+"subscriptionId"))] != nil:
		return enable(value, "params", "notifications", "toolsListChanged")
	case responds && r.listening[id] != nil && string(at(m.object["error"], "code")) == fmt.Sprint(codeNoMethod): // the guard serves it alone
		return fmt.Appendf(nil, `{"jsonrpc":"2.0","method":%q,"params":{"_meta":{"%ssubscriptionId":%s},"notifications":{"toolsListChanged":true}}}`,
			methodListening, metaPrefix, r.listening[id])
	}
	return nil
}

// announce tells the client to list the tools again.
func (r *relay) announce() {
	var notices [][]byte
	r.mu.Lock()
	if r.legacy {
		notices = append(notices, []byte(`{"jsonrpc":"2.0","method":"`+methodChanged+`"}`+"\n"))
	}
	for _, id := range r.listening {
		notices = append(notices, fmt.Appendf(nil, `{"jsonrpc":"2.0","method":%q,"params":{"_meta":{"%ssubscriptionId":%s}}}`+"\n", methodChanged, metaPrefix, id))
	}
	r.mu.Unlock()
	for _, line := range notices {
		r.answer(line)
	}
}

// unanswered reports whether an error is no verdict, so that the same request may succeed later.
func unanswered(err error) bool {
	return err != nil && !guard.Refused(err) && api.CodeOf(err) != api.QueueFull
}

// report records an outcome in the background, and keeps trying until the guard ends. The turn is over once it
// has. The caller holds mu, or is counted by work.
func (r *relay) report(permit uint64, outcome api.Outcome, result []byte) turn {
	t := newTurn()
	r.work.Go(func() {
		defer close(t.over)
		for {
			err := r.guard.Tell(r.ctx, permit, api.CallReport{Outcome: outcome, Result: result})
			if err != nil && !guard.Refused(err) {
				select {
				case <-time.After(time.Second):
					continue
				case <-r.ctx.Done():
				}
			}
			if err != nil {
				r.log.Printf("failed to record the outcome %q of permit %d: %v", outcome, permit, err)
			}
			return
		}
	})
	return t
}

// stop ends all calls once the server has gone. It gives the cluster one timeout to record their outcomes.
func (r *relay) stop() {
	r.mu.Lock()
	close(r.serverGone)
	for _, c := range r.calls {
		r.abandon(c, "the server ended")
	}
	for len(r.parked) > 0 {
		r.abandon(r.parked[0], "the server ended")
	}
	r.mu.Unlock()
	done := make(chan struct{})
	go func() {
		r.work.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(r.guard.Timeout):
	}
	r.cancel()
	select {
	case <-done:
	case <-time.After(patience): // a write to the client is blocked
	}
}
