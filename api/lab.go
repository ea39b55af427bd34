package api

// LabAction is the body of POST /v1/lab/actions.
type LabAction struct {
	// Action is a fault or a repair, in the words that follow `exonode chaos`.
	Action string `json:"action"`
	// ID is optional. If it repeats the ID of a recent request, that request's answer is returned, and nothing
	// is done twice. A caller can so retry at another node after it has stopped the node that it asked.
	ID string `json:"id,omitempty"`
}

// LabProbes is the body of POST /v1/lab/probes, and of its response.
type LabProbes struct {
	// On is required.
	On *bool `json:"on"`
}

// NoLab returns the error of the routes under /v1/lab on a node that no lab supervises.
func NoLab() *Error {
	return &Error{Code: Unimplemented, Message: "this node is not part of a chaos lab", Hint: "start a lab with `exonode dev` or `exonode chaos up`"}
}
