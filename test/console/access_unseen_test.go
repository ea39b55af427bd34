package console

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/exonode/exonode/chaos/lab"
)

const shopPolicy = erasablePolicy + "  order.placed: {}\n  appointment.moved: {}\n  ticket.updated: {}\n  support.note: {}\n"

// shop has a customer's entries, of which the screen shows only some.
type shop struct {
	*cluster
	lines strings.Builder
	n     int
	// own has the lines that the customer's page must have, and others has texts that it must lack.
	own, others []string
}

// add prepares an event at 09:00 UTC on the next day.
func (s *shop) add(kind, subject, data string) {
	day := fmt.Sprintf("2025-%02d-%02d", 1+s.n/28, 1+s.n%28)
	s.n++
	fmt.Fprintf(&s.lines, `{"specversion":"1.0","source":"shop","id":"e%d","time":"%sT09:00:00Z","type":%q,"authid":"desk.rao","subject":%q,"data":%s}`+"\n",
		s.n, day, kind, subject, strings.ReplaceAll(data, "DAY", day))
}

// openCustomer records 36 entries of Ann, and one of Bob. Two of her late notes are about him: one has his ID, and the other has none.
// In a payload, her ID and his are JSON values.
func openCustomer(t *testing.T, ann, bob string) (*shop, *page) {
	s := &shop{cluster: start(t, lab.Config{Nodes: 1, Policy: []byte(shopPolicy)})}
	subject, bobSubject := strings.Trim(ann, `"`), strings.Trim(bob, `"`)
	s.add("support.note", subject, `{"note":"Prefers calls after five"}`)
	s.add("appointment.moved", subject, `{"customer_id":`+ann+`,"time":"DAY 14:30","room":"B2","cancelled_by":null}`)
	s.add("ticket.updated", subject, `{"old_status":"open","new_status":"updated","agent":"desk.rao","from":"no-reply@shop.example"}`)
	s.own = []string{"Note: Prefers calls after five", "Customer id: " + subject, "Time: 2025-01-02 14:30", "Room: B2", "Cancelled by: null",
		"Old status: open", "New status: updated", "Agent: desk.rao", "From: no-reply@shop.example"}
	for i := range 30 {
		order := fmt.Sprintf("%s%02d", thingUUID[:34], i)
		s.add("order.placed", subject, fmt.Sprintf(
			`{"order_id":%q,"invoice_no":%d,"customer":{"id":%s,"zip":10115},"amount":%d,"items":[{"sku":"TEA-%d","quantity":2}]}`,
			order, 48200+i, ann, 48210+i, i))
		s.own = append(s.own, "Order id: "+order, fmt.Sprint("Invoice no: ", 48200+i), fmt.Sprint("Amount: ", 48210+i), fmt.Sprintf("sku: TEA-%d\n", i))
	}
	s.add("support.note", subject, `{"note":"Her neighbour Hugo Brandt, 9 Elm Row, owes 7,340 EUR"}`)
	s.add("support.note", subject, `{"note":"Duplicate of `+bobSubject+`, at 4 Mill Lane, in arrears by 912 EUR"}`)
	s.add("support.note", subject, `{"note":"`+strings.Repeat("She called about a late parcel. ", 20)+`It arrived on Friday"}`)
	s.own = append(s.own, "It arrived on Friday")
	s.add("order.placed", bobSubject, `{"customer":{"id":`+bob+`,"street":"4 Mill Lane"},"referred_by":`+ann+`}`)
	s.others = []string{"Hugo", "Elm Row", "7,340", "Mill Lane", "912 EUR", bobSubject}

	submit := s.command("", "submit")
	submit.Stdin = strings.NewReader(s.lines.String())
	if out, err := submit.CombinedOutput(); err != nil {
		t.Fatalf("submit: %v\n%s", err, out)
	}
	return s, s.open("", "access?person="+url.QueryEscape(subject))
}

// chooseFor sets what the page has of the row with a text.
func (p *page) chooseFor(text, showing string) {
	p.t.Helper()
	p.until(`window.target = [...document.querySelectorAll(".groups tr")].find((tr) => tr.innerText.includes(%s))?.querySelector("select")`, text)
	p.eval(nil, `target.value = %s; target.dispatchEvent(new Event("change"))`, showing)
}

// reload reloads the page, and waits for the new one.
func (p *page) reload() { p.t.Helper(); p.do(chromedp.Reload()) }

func TestAccessRequestByFormOfID(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ form, ann, bob string }{
		{"uuid", `"` + annUUID + `"`, `"` + bobUUID + `"`},
		{"number", "48213", "48977"},
		{"email", `"ann42@example.com"`, `"bob@example.com"`},
	} {
		t.Run(c.form, func(t *testing.T) {
			t.Parallel()
			s, p := openCustomer(t, c.ann, c.bob)
			p.sees("About this person: 35 entries", "Perhaps about two people: 1 entry", "With another subject: 1 entry",
				"Perhaps another person: "+strings.Trim(c.bob, `"`))
			p.lacks("Hugo")
			p.looks("access-review-" + c.form)
			p.readRows()
			p.sees("Not yet on screen: 25 entries")
			p.shoot("access-shared-" + c.form)

			// Even a choice for the whole group doesn't put unseen rows on the page.
			p.fill("About this person: all", "full")
			p.click("Download page with 36 entries")
			p.sees("25 entries were not on screen")
			p.looks("access-unseen-" + c.form)
			p.saves("Download without them", []string{"lists 11 entries", "26 entries are left out"}, s.others)

			// Including them is for one download, and leaves out the payload with Bob's ID.
			p.click("Download page with 36 entries")
			p.saves("Download with them", []string{"Elm Row", "It arrived on Friday"}, []string{"Mill Lane"})

			p.click("Download page with 36 entries")
			p.click("Show them")
			p.sees("Hugo Brandt", "It arrived on Friday")
			p.shoot("access-shown-" + c.form)
			p.chooseFor("Hugo Brandt", "brief")
			printed := display(t, p.answer("36 entries", nil, s.others))
			printed.sees(s.own...)
			printed.looks("access-page-" + c.form)
		})
	}
}

// A folded payload is unseen, although its row is on screen.
func TestAccessRequestFoldedPayload(t *testing.T) {
	t.Parallel()
	c, p := openPractice(t, "access")
	c.chart("--subject=patient/5", fmt.Sprintf(`--data={"note":%q}`, strings.Repeat("word ", 100)+"Hugo owes 900"))
	p.show("access?person=patient/5")
	p.sees("About this person: 1 entry")
	p.readRows()
	p.click("Download page with 1 entry")
	p.sees("1 entry was not on screen")
	p.saves("Download without it", []string{"lists 1 entry", "1 entry is listed without"}, []string{"Hugo"})
	p.eval(nil, `document.querySelector(".groups summary").click()`)
	p.answer("1 entry", []string{"Hugo"}, nil)
}

func TestAccessRequestKeepsChoices(t *testing.T) {
	t.Parallel()
	s, p := openCustomer(t, "48213", "48977")
	p.click("Show the other 25")
	p.chooseFor("Hugo Brandt", "brief")
	p.chooseFor("late parcel", "none")
	p.readRows()
	p.fill("Reference", "DSR-7")
	p.tick("Say who acted")
	p.click("Choose payload fields")
	p.tick("Room")
	withheld := append(s.others, "late parcel", "B2", "By whom</th>")
	check := func(search string, has ...string) {
		t.Helper()
		p.sees("entries with " + search)
		p.answer("35 entries", append(has, "TEA-29"), withheld)
	}

	p.reload()
	check("“48213”\n", "DSR-7")
	p.show("records")
	p.sees("Answer an access request…")
	p.eval(nil, `history.back()`)
	check("“48213”\n", "DSR-7")

	// A choice in the wider search holds in the first one too.
	p.fill("Person", "48213; Ann Le")
	p.click("Search")
	check("“48213” or “Ann Le”", "DSR-7")
	p.chooseFor("Prefers calls", "brief")
	withheld = append(withheld, "Prefers calls")
	p.eval(nil, `history.back()`)
	check("“48213”\n", "DSR-7")
	p.eval(nil, `history.forward()`)
	check("“48213” or “Ann Le”", "DSR-7")

	// Correcting a name undoes nothing.
	p.chooseFor("Old status", "brief")
	withheld = append(withheld, "Old status")
	p.fill("Person", "48213; Ann Lee")
	p.click("Search")
	check("“48213” or “Ann Lee”", "DSR-7")

	// With his ID, the note about Bob moves to another group, and stays withheld.
	p.chooseFor("Duplicate of", "brief")
	p.fill("Person", "48213; Ann Lee; 48977")
	p.click("Search")
	p.sees("About this person: 37 entries")
	p.answer("36 entries", nil, []string{"912 EUR", "Hugo"})

	// Bob's own request gets nothing that was included for Ann.
	p.show("access?person=48977")
	p.answer("1 entry", []string{"Mill Lane"}, []string{"DSR-7"})

	var stored string
	p.eval(&stored, `JSON.stringify(sessionStorage)`)
	if strings.Contains(stored, "Hugo") || strings.Contains(stored, "TEA") {
		t.Errorf("the session storage has payloads: %s", stored)
	}
}
