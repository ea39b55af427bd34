package celexpr

import "strings"

// MaxWindow is the longest window of a rate, in minutes.
const MaxWindow = 24 * 60

// Needs are what conditions ask the chain to remember.
type Needs struct {
	// Window is the longest window of a rate, in minutes, or 0 if there is no rate.
	Window int
	// First is set if a condition reads first_time.
	First bool
}

// NeedsOf returns an upper bound on what a condition needs. It is frozen, because replicas of
// different versions fold the same chain with it. So it only searches the text, and Compile
// rejects a condition that needs more than it finds.
func NeedsOf(condition string) Needs {
	n := Needs{First: strings.Contains(condition, varFirstTime)}
	for _, name := range [...]string{funcRate, funcRateAll} {
		for _, rest := range strings.Split(condition, name)[1:] {
			arg, ok := strings.CutPrefix(strings.TrimLeft(rest, " "), "(")
			if ok {
				n.Window = max(n.Window, leadingNumber(strings.TrimLeft(arg, " ")))
			}
		}
	}
	return n
}

// Max returns the needs of n and m together.
func (n Needs) Max(m Needs) Needs {
	return Needs{Window: max(n.Window, m.Window), First: n.First || m.First}
}

// leadingNumber reads the digits that text begins with, up to MaxWindow.
func leadingNumber(text string) int {
	v := 0
	for i := 0; i < len(text) && text[i] >= '0' && text[i] <= '9'; i++ {
		v = min(v*10+int(text[i]-'0'), MaxWindow)
	}
	return v
}
