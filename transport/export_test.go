package transport

// WithoutSigns makes the node neither offer nor accept signs of life, like version 0.3.0.
func (t *Transport) WithoutSigns() { t.withoutSigns.Store(true) }
