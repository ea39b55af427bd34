package console

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/exonode/exonode/chaos/lab"
)

// The first UUID begins like an ID with the prefix "a", and so does the thing's.
const (
	annUUID   = "a1f4c2d8-7b3e-4c59-9e21-6d0b8f3a5c77"
	bobUUID   = "5e9d0b14-2c6a-4f87-b3d5-91c7e2a04f68"
	thingUUID = "a27c9e30-48d1-4b6f-8a02-c5e13d7b9f44"
	eventUUID = "0c3b7a92-e5f8-4d10-a6c4-27d9b1e8f053"
)

// findSimilarIDs returns the similar ID of each entry, or "-".
const findSimilarIDs = `Promise.all([import("./views/access-ids.js"), import("./outline.js")]).then(async ([{similarIDs}, {flattened}]) => {
	const [sought, entries, id] = [%s, %s, %s];
	const fieldsOf = (json) => [...flattened("", json)].map(([path, text]) => ({path, text}));
	const items = entries.map(([, , kind, json], sequence) => ({sequence, id, kind, subject: sought[0], by: "staff/90001", fields: fieldsOf(json)}));
	const similar = await similarIDs(items, sought);
	return items.map(({sequence}) => similar.get(sequence) ?? "-");
})`

func TestSimilarIDs(t *testing.T) {
	t.Parallel()
	p := start(t, lab.Config{Nodes: 1}).open("", "access")
	p.sees("Answer an access request")
	file, err := os.ReadFile("testdata/similar-ids.txt")
	must(t, err)
	text := strings.NewReplacer("ANN", annUUID, "BOB", bobUUID, "THING", thingUUID, "EVENT", eventUUID).Replace(string(file))
	entryLine := regexp.MustCompile(`(?m)^(\S+) +(\S+) +(\{.*)$`)
	for _, group := range strings.Split(text, "\nsearch ")[1:] {
		search, lines, _ := strings.Cut(group, "\n")
		entries := entryLine.FindAllStringSubmatch(lines, -1)
		var got []string
		p.eval(&got, findSimilarIDs, strings.Split(search, "; "), entries, eventUUID)
		for i, entry := range entries {
			if got[i] != entry[1] {
				t.Errorf("search for %s: got %s in %s, want %s", search, got[i], entry[3], entry[1])
			}
		}
	}

	for _, pair := range [][2]string{{annUUID, bobUUID}, {"48213", "7"}, {"ann@example.com", "bob@example.com"}} {
		p.show("access?person=" + pair[0] + "&person=" + pair[1])
		p.sees("“" + pair[0] + "” and “" + pair[1] + "” may be two people")
	}
}

// The page gets to run other tasks while the largest search is checked.
func TestSimilarIDsYield(t *testing.T) {
	t.Parallel()
	p := start(t, lab.Config{Nodes: 1}).open("", "access")
	p.sees("Answer an access request")
	var got struct{ Tasks, Similar int }
	p.eval(&got, `import("./views/access-ids.js").then(async ({similarIDs}) => {
		const fields = Array.from({length: 15}, (_, i) => ({path: i ? "amount_" + i : "customer_id", text: String(48214 + i)}));
		const items = Array.from({length: 20000}, (_, sequence) => ({sequence, id: "e", kind: "order.placed", subject: "48213", by: "", fields}));
		const {port1, port2} = new MessageChannel();
		let tasks = 0;
		port1.onmessage = () => port2.postMessage(++tasks);
		port2.postMessage(0);
		const similar = await similarIDs(items, ["48213"]);
		port1.close();
		return {tasks, similar: similar.size};
	})`)
	if got.Tasks < 50 || got.Similar != 20000 {
		t.Errorf("%d other tasks ran and %d entries have a similar ID, want at least 50 and 20000", got.Tasks, got.Similar)
	}
}
