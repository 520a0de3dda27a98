package minutes

import "testing"

// FuzzPacked: what is Valid can be added, and what a table packs is Valid.
func FuzzPacked(f *testing.F) {
	t := NewTable(Finest)
	for i, d := range []int64{0, 1000, 1 << 62} {
		t.row(Key{Client: Node{Name: "shop"}, Server: Node{"orders", Queue}}).countOneEnd(&span{start: uint64(i/2) * 60e9, duration: d})
	}
	whole := t.Pack()
	for n := range whole {
		if whole[:n+1].Valid() != (n+1 == len(whole)) {
			f.Errorf("%d of %d bytes are valid: %t", n+1, len(whole), n+1 < len(whole))
		}
		for _, b := range []byte{0, 64, 0xff} {
			changed := append(Packed(nil), whole...)
			changed[n] = b
			f.Add([]byte(changed))
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if !Packed(b).Valid() {
			return
		}
		table := NewTable(Finest)
		table.Add(b)
		table.Add(b)
		if again := table.Pack(); !again.Valid() {
			t.Errorf("%x is packed as %x, which is not valid", b, again)
		}
	})
}
