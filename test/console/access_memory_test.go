package console

import (
	"slices"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// openSmiths records a chart for each of two patients with one surname, and a note about the first that has no subject.
func openSmiths(t *testing.T) *page {
	c := start(t, lab.Config{Nodes: 1, Policy: []byte(erasablePolicy)})
	c.chart("--subject=patient/7", `--data={"name":"Ann Smith"}`)
	c.chart("--subject=patient/8", `--data={"name":"Bob Smith"}`)
	c.chart(`--data={"note":"Mrs Smith has diabetes"}`)
	p := c.open("", "access?person=Smith")
	p.sees("3 entries with “Smith”\n")
	return p
}

func TestAccessRequestsWithOneSurname(t *testing.T) {
	t.Parallel()
	choose := func(p *page) {
		p.chooseFor("diabetes", "full")
		p.fill("Title", "For Ann")
		p.fill("Reference", "DSR-7")
		p.readRows()
	}
	addAnn := func(p *page) {
		p.click("Add “patient/7” (1 entry)")
		p.sees("with “Smith” or “patient/7”")
	}
	back := func(p *page) {
		p.eval(nil, `history.back()`)
		p.sees("3 entries with “Smith”\n")
	}
	addBob := func(p *page) {
		p.click("Add “patient/8” (1 entry)")
		p.sees("“patient/7” and “patient/8” may be two people")
	}
	for name, steps := range map[string][]func(*page){
		"back":           {addAnn, choose, back},
		"chosen by name": {choose, addAnn, back},
		"by way of both": {addAnn, choose, addBob},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := openSmiths(t)
			for _, step := range steps {
				step(p)
			}
			hers := []string{"diabetes", "For Ann", "DSR-7", "Ann Smith"}
			p.show("access?person=Smith&person=patient/8")
			p.sees("with “Smith” or “patient/8”")
			p.answer("2 entries", []string{"Bob Smith"}, hers)

			p.show("access?person=Smith&person=patient/7")
			p.sees("with “Smith” or “patient/7”\n")
			p.answer("2 entries", hers, []string{"Bob Smith"})
		})
	}
}

// Choices are stored after a delay or when the page is left, but not once the tab is another user's.
func TestAccessRequestSavesLater(t *testing.T) {
	t.Parallel()
	p := openSmiths(t)
	var writes []int
	p.eval(&writes, `(() => {
		const select = document.querySelector("[data-key=none] select");
		const choose = (value) => { select.value = value; select.dispatchEvent(new Event("change")); };
		const leave = () => dispatchEvent(new Event("pagehide"));
		const setItem = Storage.prototype.setItem;
		const counts = [];
		let writes = 0;
		Storage.prototype.setItem = function (key, value) {
			if (key.startsWith("access ")) writes++;
			setItem.call(this, key, value);
		};
		for (const value of ["full", "none", "brief"]) choose(value);
		counts.push(writes);
		leave();
		counts.push(writes);

		choose("none");
		const owner = sessionStorage.owner;
		sessionStorage.owner = "another user";
		leave();
		sessionStorage.owner = owner;
		counts.push(writes);

		choose("full");
		return counts;
	})()`)
	if want := []int{0, 1, 1}; !slices.Equal(writes, want) {
		t.Errorf("writes after choosing, after leaving, and after a change of user: got %v, want %v", writes, want)
	}
	p.until(`JSON.stringify(sessionStorage).includes(%s)`, `none\",\"full`)
}
