package valuefilter

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// lookUp evaluates w on a whole section.
func lookUp(t *testing.T, section []byte, w *Wanted) *Groups {
	t.Helper()
	l, pieces := LayoutOf(uint64(len(section))), map[Hash]*Piece{}
	for _, h := range w.Hashes() {
		k := l.PieceOf(h)
		p, err := l.Parse(k, section[uint64(k)*l.PieceBytes:][:l.PieceBytes])
		if err != nil {
			t.Fatal(err)
		}
		pieces[h] = p
	}
	g, err := w.Match(func(h Hash) *Piece { return pieces[h] })
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func valueOf(group, n int) string { return fmt.Sprintf("value-%d-%d", group, n) }

// build returns a section whose row groups have the given numbers of values.
func build(b *Builder, sizes ...int) []byte {
	for group, size := range sizes {
		for n := range size {
			b.Add(columns.String, 0, []byte(valueOf(group, n)))
		}
		b.EndGroup()
	}
	section, _ := b.Finish()
	return section
}

func TestSectionsOfEverySize(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for round := range 60 {
		b, sizes := NewBuilder(), make([]int, 1+rng.IntN(12))
		b.endAt = 1 + rng.IntN(6000)
		for i := range sizes {
			sizes[i] = rng.IntN(1 << (round % 14))
		}
		section := build(b, sizes...)
		if err := Check(section); err != nil {
			t.Fatalf("sizes %v: %v", sizes, err)
		}
		for group, size := range sizes {
			for n := 0; n < size; n += 1 + size/50 {
				g := lookUp(t, section, Text(valueOf(group, n)))
				if _, all := g.Count(); g.Lacks(group) || g.None() || all != len(sizes) {
					t.Fatalf("sizes %v: value %d of row group %d is ruled out, or there are %d row groups", sizes, n, group, all)
				}
			}
		}
	}
	if empty, _ := NewBuilder().Finish(); Check(empty) != nil || lookUp(t, empty, Text("a")).Lacks(0) {
		t.Error("the filter of a block without row groups is invalid")
	}
}

func TestSizeAndFalsePositives(t *testing.T) {
	const perGroup, groups, lookups = 110_000, 4, 5000
	section := build(NewBuilder(), slices.Repeat([]int{perGroup}, groups)...)
	if bits := 8 * float64(len(section)) / (perGroup * groups); bits > 10.1 {
		t.Errorf("%.2f bits per value", bits)
	}
	if l := LayoutOf(uint64(len(section))); l.PieceBytes > 2*minPieceBytes {
		t.Errorf("pieces of %d bytes", l.PieceBytes)
	}
	scanned := 0
	for n := range lookups {
		left, _ := lookUp(t, section, Text(valueOf(groups, n))).Count()
		scanned += left
	}
	if rate := float64(scanned) / (groups * lookups); rate > 0.012 {
		t.Errorf("an absent value leaves %.4f of the row groups", rate)
	}
	if g := lookUp(t, section, Text(valueOf(3, 5))); !g.Lacks(0) || !g.Lacks(1) || g.Lacks(2) || g.Lacks(3) {
		t.Errorf("a value of the second segment gives %+v", g)
	}
}

func TestAllAndAny(t *testing.T) {
	b := NewBuilder()
	b.endAt = 1
	section := build(b, 3, 3, 3)
	in := func(group, n int) *Wanted { return Text(valueOf(group, n)) }
	many := []*Wanted{in(0, 0)}
	for n := range MaxValues {
		many = append(many, in(9, n))
	}
	for name, c := range map[string]struct {
		w    *Wanted
		left []int
	}{
		"all in one segment":   {All(in(1, 0), in(1, 1)), []int{1}},
		"all in two segments":  {All(in(0, 0), in(1, 1)), nil},
		"all with no value":    {All(nil, in(2, 0)), []int{2}},
		"any":                  {Any(in(0, 0), in(9, 0), in(2, 1)), []int{0, 2}},
		"nested":               {All(Any(in(0, 0), in(1, 0)), Any(in(1, 1), in(2, 1))), []int{1}},
		"any at the limit":     {Any(many[:MaxValues]...), []int{0}},
		"all beyond the limit": {All(many...), nil},
	} {
		g := lookUp(t, section, c.w)
		if left := slices.DeleteFunc([]int{0, 1, 2}, g.Lacks); !slices.Equal(left, c.left) || g.None() != (c.left == nil) {
			t.Errorf("%s: row groups %v, want %v", name, left, c.left)
		}
	}
	if Any(in(0, 0), nil) != nil || Any(many...) != nil || All() != nil {
		t.Error("an expression that a filter cannot decide requires a value")
	}
	if Any(many[:2]...).Equal(All(many[:2]...)) || !Any(in(0, 0), in(0, 1)).Equal(Any(in(0, 0), in(0, 1))) {
		t.Error("Equal is wrong")
	}
}

func TestMemoryIsBounded(t *testing.T) {
	b := NewBuilder()
	b.endAt, b.maxValues, b.maxBytes = 1, 3000, 2*stripes
	for n := range 100_000 {
		b.Add(columns.Int, uint64(n), nil)
	}
	if len(b.plain.values.slots) > 4*b.maxValues {
		t.Errorf("the set has %d slots for at most %d values", len(b.plain.values.slots), b.maxValues)
	}
	section := build(b, 0, 10, 10, 10)
	if left := slices.DeleteFunc([]int{0, 1, 2, 3}, lookUp(t, section, Text("absent")).Lacks); !slices.Equal(left, []int{0, 3}) {
		t.Errorf("row groups %v are left, want the one with too many values and the one past the block's limit", left)
	}
}

func TestDamageIsDetected(t *testing.T) {
	section := build(NewBuilder(), 7000)
	l := LayoutOf(uint64(len(section)))
	if l.Pieces != 2 {
		t.Fatalf("%d pieces", l.Pieces)
	}
	for at := range section {
		section[at] ^= 0x10
		if !errors.Is(Check(section), ErrDamaged) {
			t.Fatalf("a changed byte %d is accepted", at)
		}
		section[at] ^= 0x10
	}
	for name, bad := range map[string][]byte{"empty": nil, "truncated": section[:len(section)-1], "zeros": make([]byte, len(section)),
		"one piece": section[:l.PieceBytes], "swapped": slices.Concat(section[l.PieceBytes:], section[:l.PieceBytes])} {
		if Check(bad) == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	for at := pieceHeader; at < pieceHeader+3; at++ { // with a right checksum
		piece := slices.Clone(section[:l.PieceBytes])
		piece[at] = 0xff
		binary.LittleEndian.PutUint32(piece, crc32.Checksum(piece[4:], castagnoli))
		if _, err := l.Parse(0, piece); err == nil {
			t.Errorf("a wrong list of segments is accepted (byte %d)", at)
		}
	}
}

// TestEveryCaseHasTheSameHash compares each character with every other case that a pasted value matches.
func TestEveryCaseHasTheSameHash(t *testing.T) {
	var h Hasher
	for r := rune(1); r < 0x20000; r++ {
		for other := unicode.SimpleFold(r); other != r; other = unicode.SimpleFold(other) {
			for _, around := range []string{"", "Longer-Than@[Eight]`{Z"} {
				pasted, stored := around+string(r)+around, strings.ToLower(around)+string(other)+strings.ToUpper(around)
				if w := Sought(pasted); w != nil && storage.NewSought(pasted).IsText(stored) && !slices.Contains(w.Hashes(), h.Text(stored)) {
					t.Errorf("%q does not find %q", pasted, stored)
				}
			}
		}
	}
	for _, s := range []string{"kiosk", "Müller", "Заказ-17", "Παραγγελία", "注文", "Nguyễn"} {
		if Sought(s) == nil {
			t.Errorf("%q does not use the filter", s)
		}
	}
	for _, s := range []string{"\u212ak", "\xff", "Բարեւ"} { // "k\u212a", "\xfe" and other cases match these
		if Sought(s) != nil {
			t.Errorf("%q uses the filter", s)
		}
	}
}

func TestSpanIDsHashAsTheirDigits(t *testing.T) {
	var h Hasher
	rng := rand.New(rand.NewPCG(1, 2))
	for n := range 10_000 {
		var id trace.SpanID
		binary.BigEndian.PutUint64(id[:], rng.Uint64()&[]uint64{math.MaxUint64, 0x7777777777777777, 0x777777777777777f}[n%3])
		if want := h.Text(strings.ToUpper(hex.EncodeToString(id[:]))); h.spanID(&id) != want || h.Bytes(id[:]) != want {
			t.Fatalf("%x has another hash than its digits", id)
		}
	}
}

// TestStoredFormat fails if hashes or the layout change, which would make queries miss stored spans.
func TestStoredFormat(t *testing.T) {
	var h Hasher
	got := fmt.Sprintf("%08x %08x", []Hash{h.Text("Order-4711"), h.Text("ÄЖ注"), h.Text("-007"), HashNumber(1.5), HashNumber(math.NaN()), h.Bytes([]byte{0xab})},
		crc32.ChecksumIEEE(build(NewBuilder(), 10_000, 5)))
	if want := "[48309cec 8cee926c 925b5e89 14506a13 daf5d0a4 65f708ca] 21e7294c"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
