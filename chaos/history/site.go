package history

import "time"

// SiteLoss is the destruction of all nodes but a standby, which then took over.
type SiteLoss struct {
	// At is when the nodes were dead.
	At time.Duration `json:"at"`
	// Command is when the takeover began. All earlier operations and watches had ended by then.
	Command time.Duration `json:"command"`
}

// LoseSite records the loss of the site.
func (r *Recorder) LoseSite(loss SiteLoss) { r.locked(func() { r.h.Site = &loss }) }
