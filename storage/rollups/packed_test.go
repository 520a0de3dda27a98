package rollups

import (
	"slices"
	"testing"
)

func somePacked() Packed {
	t := NewTable(Finest)
	for i, d := range []int64{0, 1000, 1 << 62} {
		t.row(Key{Client: Node{Name: "shop"}, Server: Node{Name: "orders", Kind: Queue}}).countOneEnd(&span{start: uint64(i/2) * 60e9, duration: d})
	}
	return t.Pack()
}

// addIfValid: what is Valid can be added, and what a table packs is Valid.
func addIfValid(t *testing.T, b []byte) {
	if !Packed(b).Valid() {
		return
	}
	table := NewTable(Finest)
	table.Add(b)
	table.Add(b)
	if again := table.Pack(); !again.Valid() {
		t.Errorf("%x is packed as %x, which is not valid", b, again)
	}
}

func TestDamagedPacked(t *testing.T) {
	whole := somePacked()
	for n := range whole {
		if whole[:n+1].Valid() != (n+1 == len(whole)) {
			t.Errorf("%d of %d bytes are valid: %t", n+1, len(whole), n+1 < len(whole))
		}
		for b := range 256 {
			changed := slices.Clone(whole)
			changed[n] = byte(b)
			addIfValid(t, changed)
		}
	}
}

func FuzzPacked(f *testing.F) {
	f.Add([]byte(somePacked()))
	f.Fuzz(addIfValid)
}
