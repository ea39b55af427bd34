package submit

import (
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"
)

var peekNamedPipe = windows.NewLazySystemDLL("kernel32.dll").NewProc("PeekNamedPipe")

// hasData reports whether data arrives in a pipe within a time. It doesn't consume any. Windows
// can't wait for an anonymous pipe without reading it, so hasData polls.
func hasData(f *os.File, wait time.Duration) bool {
	for until := time.Now().Add(wait); ; time.Sleep(10 * time.Millisecond) {
		var available uint32
		open, _, _ := peekNamedPipe.Call(f.Fd(), 0, 0, 0, uintptr(unsafe.Pointer(&available)), 0)
		if open == 0 || available > 0 || time.Now().After(until) {
			return available > 0
		}
	}
}
