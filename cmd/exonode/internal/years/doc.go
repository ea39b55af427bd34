// Package years has the ten-year story, which `make years` runs. It has only tests.
//
// The story runs a production cluster in one process, with the real commands, and sets all clocks forward week by
// week. Each file has one part of it: something that acts, or something that is checked. To add one, implement the
// interface part, and list it in newStory.
package years
