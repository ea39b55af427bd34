package api

// A caller behind a proxy can add these media types to the header Accept.
// docs/API.md describes them under "Behind a proxy".
const (
	// DelayedType asks for signs of life while the caller waits. A response that has them has this content type.
	DelayedType = "application/vnd.exonode.delayed"
	// PollType asks a watch to end after about a second, for a proxy that holds whole responses.
	PollType = "application/vnd.exonode.poll"
)
