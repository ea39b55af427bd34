package years

// replacements replaces the oldest node once a year, from the second year on. In ten years, that is each node three times.
// It follows docs/run/replace-nodes.md.
type replacements struct {
	idle
	*story
	// date is a week of the current year.
	date int
}

func (r *replacements) week() {
	switch {
	case r.weekOfYear() == 1:
		r.date = r.between(2, 51)
	case r.weekOfYear() == r.date && r.year() > 1:
		r.replace(r.cluster.machines[0])
	}
}

func (r *replacements) replace(old *machine) {
	successor := r.cluster.build()
	r.note("%s replaces %s", successor.name, old.name)
	r.cluster.start(successor)
	r.cluster.awaitVoters()
	r.run(r.staff.able(administrator), "cluster", "leave", old.name, "--yes")
	r.cluster.awaitExit(old)
	r.cluster.forget(old)
	r.cluster.awaitVoters()
}
