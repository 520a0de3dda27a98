package tags

import (
	"context"
	"encoding/binary"
	"hash/maphash"
	"slices"
	"strings"
	"sync"

	"github.com/clewtrace/clew/storage/ctxsort"
)

// textSet is a set of strings that are gathered in any order. It puts them into order now
// and then, which costs less than looking each one up.
type textSet struct {
	ctx    context.Context // of what is done now: when it ends, order no longer matters
	list   []string
	sorted int // the first so many are in order, each once
	bytes  int64
	limit  int // only the first so many matter; 0: all
}

// unsortedTexts is how many are gathered at least before they are put into order.
const unsortedTexts = 256 << 10

func (t *textSet) add(s string) {
	t.bytes += textBytes(s)
	t.list = append(t.list, s)
	t.compactIfDue()
}

// reserve makes room for n more texts, and for as many as there are.
func (t *textSet) reserve(n int) {
	if cap(t.list)-len(t.list) < n {
		t.list = slices.Grow(t.list, max(n, len(t.list)))
	}
}

func textBytes(s string) int64 { return int64(len(s)) + 24 }

func (t *textSet) compactIfDue() {
	if len(t.list) > 2*t.sorted+unsortedTexts {
		t.sort()
	}
}

// sort puts all into order, each once.
func (t *textSet) sort() {
	if len(t.list) == t.sorted {
		return
	}
	t.list = distinct(t.ctx, make([]string, 0, len(t.list)), t.list, 0)
	if t.limit > 0 && len(t.list) > t.limit {
		clear(t.list[t.limit:])
		t.list = t.list[:t.limit]
	}
	t.sorted, t.bytes = len(t.list), 0
	for _, s := range t.list {
		t.bytes += textBytes(s)
	}
}

const (
	// minRadixTexts is from how many texts on they are sorted by their first bytes, as numbers.
	minRadixTexts = 64
	// longPrefix is how many bytes are sorted that way. Texts that are equal so far are
	// often equal altogether.
	longPrefix = 64
)

// distinct appends to out the texts of a list in order, each once. They are equal in their
// first bytes. It changes the list. If the context ends, some are missing.
func distinct(ctx context.Context, out, list []string, equal int) []string {
	if len(list) < minRadixTexts || equal >= longPrefix {
		_ = ctxsort.Func(ctx, list, strings.Compare)
		return append(out, slices.Compact(list)...)
	}
	keys := make([]ctxsort.Key, len(list))
	for i, s := range list {
		var next [8]byte
		copy(next[:], s[min(equal, len(s)):])
		keys[i] = ctxsort.Key{Key: binary.BigEndian.Uint64(next[:]), Index: uint32(i)}
	}
	keys, err := ctxsort.Keys(ctx, keys)
	if err != nil {
		return out
	}
	var same []string
	for from, to := 0, 0; from < len(keys); from = to {
		for to++; to < len(keys) && keys[to].Key == keys[from].Key; to++ {
		}
		if to-from == 1 {
			out = append(out, list[keys[from].Index])
			continue
		}
		same = same[:0]
		for _, k := range keys[from:to] {
			same = append(same, list[k.Index])
		}
		out = distinct(ctx, out, same, equal+8)
	}
	return out
}

// merge adds those of another set, which is not used again.
func (t *textSet) merge(o *textSet) {
	if len(t.list) == 0 {
		ctx := t.ctx
		*t = *o
		t.ctx = ctx
		return
	}
	t.reserve(len(o.list))
	t.list, t.bytes = append(t.list, o.list...), t.bytes+o.bytes
	t.compactIfDue()
}

// textsAtOnce are copied by one goroutine.
const textsAtOnce = 8 << 10

// strings returns the texts in memory of their own, side by side, so that they keep no
// columns and are read fast. They must be in order. If the context ends, some are missing.
func (t *textSet) strings() []string {
	out := make([]string, len(t.list))
	var wg sync.WaitGroup
	for from := 0; from < len(out); from += textsAtOnce {
		to := min(from+textsAtOnce, len(out))
		wg.Go(func() {
			if t.ctx.Err() != nil {
				return
			}
			size := 0
			for i := from; i < to; i++ {
				size += len(t.list[i])
			}
			var b strings.Builder
			b.Grow(size)
			for i := from; i < to; i++ {
				b.WriteString(t.list[i])
			}
			all := b.String()
			for i := from; i < to; i++ {
				n := len(t.list[i])
				out[i], all = all[:n], all[n:]
			}
		})
	}
	wg.Wait()
	return out
}

// ownTexts copies texts out of the memory of batches, side by side. It knows most of those that it
// has copied: values come again with every batch.
type ownTexts struct {
	arena *strings.Builder
	known []string // by hash, the last one
}

const (
	ownTextBytes = 64 << 10
	// knownTexts is a power of two.
	knownTexts = 1 << 15
)

var ownTextSeed = maphash.MakeSeed()

// copyOf returns a copy of a text. isNew is false if there surely was one before.
func (o *ownTexts) copyOf(s string) (own string, isNew bool) {
	if o.known == nil {
		o.known = make([]string, knownTexts)
	}
	e := &o.known[maphash.String(ownTextSeed, s)%knownTexts]
	if *e == s && s != "" {
		return *e, false
	}
	if o.arena == nil || o.arena.Len()+len(s) > o.arena.Cap() {
		o.arena = new(strings.Builder)
		o.arena.Grow(max(ownTextBytes, len(s)))
	}
	from := o.arena.Len()
	o.arena.WriteString(s)
	*e = o.arena.String()[from:]
	return *e, true
}
