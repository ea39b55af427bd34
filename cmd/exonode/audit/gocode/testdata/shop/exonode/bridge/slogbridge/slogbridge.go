// Package slogbridge only has to be imported.
package slogbridge
