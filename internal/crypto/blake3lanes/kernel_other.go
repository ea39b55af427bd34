//go:build (!amd64 && !arm64) || purego

package blake3lanes

const best = none

func (kernel) compress(*state, int) { panic("lanes: this build has no kernel") }
