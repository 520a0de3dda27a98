package rollups

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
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
	var r Reader
	for e := range Packed(b).Entries { // reading never panics
		for p := range e.Briefs {
			r.Buckets(p)
		}
	}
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

// Briefs agree with the points that a table has counted, in their short and long forms.
func TestBriefsEqualCountedPoints(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	table := NewTable(Finest)
	for range 20_000 {
		spread := r.IntN(14) // some series have many calls in a minute, and others few
		c := randomCall(r, 1<<spread)
		table.row(Key{Service: fmt.Sprint(spread)}).count(c)
	}
	table.flush()
	want := map[string]bool{}
	for k, row := range table.rows {
		for p := range row.each {
			want[fmt.Sprint(k.Service, k.weight, p.Minute, p.Calls, p.Durations.Counts)] = true
		}
	}
	got := map[string]bool{}
	var reader Reader
	for e := range table.Pack().Entries {
		for p := range e.Briefs {
			got[fmt.Sprint(e.Key().Service, e.Weight(), p.Minute, p.Calls, reader.Buckets(p))] = true
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("%d points that differ from the %d of the table", len(got), len(want))
	}
}
