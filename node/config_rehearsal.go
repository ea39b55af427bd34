package node

// isolate drops the settings with which a rehearsal would reach the real cluster's receivers, witnesses or archive.
// Operators start it with their usual settings, which may come from a file.
func (c *Config) isolate() {
	c.Receivers = Receivers{}
	c.Checkpoints = Checkpoints{Interval: c.Checkpoints.Interval, Off: c.Checkpoints.Off, MLDSA: c.Checkpoints.MLDSA}
	c.Storage.Tiers = Tiers{SegmentAge: c.Storage.Tiers.SegmentAge}
}
