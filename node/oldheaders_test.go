package node

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// TestOldHeaders asks for many headers from an archive that takes ten seconds per read.
func TestOldHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOldHeaders(func(seq uint64) ([]byte, error) {
			if seq < 100 {
				<-time.After(10 * time.Second)
			}
			return []byte{byte(seq)}, nil
		})
		began := time.Now()
		for seq := range uint64(10) {
			if _, err := o.encoded(seq); !errors.Is(err, errHeaderLate) {
				t.Errorf("entry %d: %v", seq, err)
			}
		}
		if b, err := o.encoded(100); err != nil || b[0] != 100 {
			t.Errorf("a recent entry: %v, %v", b, err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the calls took %v", took)
		}
		<-time.After(10 * time.Second)
		if b, err := o.encoded(9); err != nil || b[0] != 9 {
			t.Errorf("after the read has ended: %v, %v", b, err)
		}
	})
}
