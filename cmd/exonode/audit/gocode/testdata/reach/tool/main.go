//go:build enterprise

package main

import "os"

func main() { os.RemoveAll("x") } // gap
