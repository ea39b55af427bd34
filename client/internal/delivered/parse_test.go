package delivered

import (
	"slices"
	"testing"
)

// fileOf returns records with the sequences 1 to n, and their size. Each payload contains a record with the sequence 666.
func fileOf(n uint64) (file []byte, size int) {
	forged := appendRecord(nil, &Record{Sequence: 666})
	for sequence := range n {
		file = appendRecord(file, &Record{Sequence: sequence + 1, Data: append(forged, "rest"...)})
	}
	return file, len(file) / int(n)
}

func sequencesIn(file []byte) (all []uint64, unread int) {
	records, unread := parseRecords(file)
	for _, r := range records {
		all = append(all, r.Sequence)
	}
	return all, unread
}

func TestChangedByteCostsAtMostItsRecord(t *testing.T) {
	whole, size := fileOf(5)
	for at := range whole {
		for _, bits := range []byte{1, 0x40, 0xff} {
			file := slices.Clone(whole)
			file[at] ^= bits
			want, wantUnread := []uint64{1, 2, 3, 4, 5}, 0
			if inSize := at%size < 4; !inSize {
				want, wantUnread = slices.Delete(want, at/size, at/size+1), size
			}
			if got, unread := sequencesIn(file); !slices.Equal(got, want) || unread != wantUnread {
				t.Fatalf("byte %d: got %v and %d unread bytes, want %v", at, got, unread, want)
			}
		}
	}
}

func TestZeroedSectorCostsOnlyItsRecords(t *testing.T) {
	file, size := fileOf(8)
	clear(file[2*size+20 : 6*size-10])
	if got, unread := sequencesIn(file); !slices.Equal(got, []uint64{1, 2, 7, 8}) || unread != 4*size {
		t.Errorf("got %v and %d unread bytes", got, unread)
	}
}

func TestTornPayloadIsNoRecord(t *testing.T) {
	file, size := fileOf(2)
	for end := size; end < len(file); end++ {
		if got, unread := sequencesIn(file[:end]); !slices.Equal(got, []uint64{1}) || unread != end-size {
			t.Fatalf("%d bytes: got %v and %d unread bytes", end, got, unread)
		}
	}
}
