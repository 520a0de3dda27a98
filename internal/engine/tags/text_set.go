package tags

import (
	"context"
	"encoding/binary"
	"hash/maphash"
	"slices"
	"strings"
	"sync"

	"github.com/clewtrace/clew/internal/ctxsort"
)

// textSet is a set of strings. It appends them, and periodically sorts them and removes duplicates, which
// is cheaper than a lookup for each string.
type textSet struct {
	ctx    context.Context // of the current call; after cancellation the contents no longer matter
	list   []string
	sorted int // the length of the prefix that is sorted and distinct
	bytes  int64
	limit  int // only this many of the smallest strings are needed; 0 means all
}

// unsortedTexts is the minimum number of strings that are appended between two sorts, unless the limit is lower.
const unsortedTexts = 256 << 10

// wants reports whether a string may be new and among the smallest.
func (t *textSet) wants(s string) bool {
	return t.limit == 0 || t.sorted < t.limit || s < t.list[t.limit-1]
}

func (t *textSet) add(s string) {
	t.bytes += textBytes(s)
	t.list = append(t.list, s)
	t.compactIfDue()
}

// reserve makes room for n more strings, and at least doubles the capacity if it has to grow.
func (t *textSet) reserve(n int) {
	if cap(t.list)-len(t.list) < n {
		t.list = slices.Grow(t.list, max(n, len(t.list)))
	}
}

func textBytes(s string) int64 { return int64(len(s)) + 24 }

func (t *textSet) compactIfDue() {
	unsorted := unsortedTexts
	if t.limit > 0 { // sorting early lets wants reject most strings
		unsorted = min(t.limit, unsorted)
	}
	if len(t.list) > 2*t.sorted+unsorted {
		t.sort()
	}
}

// sort sorts the strings and removes duplicates.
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
	// minRadixTexts is the number of strings from which they are sorted by 8-byte prefixes, as integers.
	minRadixTexts = 64
	// longPrefix is how many bytes are sorted that way. Strings that share so long a prefix are often
	// identical.
	longPrefix = 64
)

// distinct appends the distinct strings of list to out, in order. All strings must share their first equal
// bytes. It modifies list. If ctx is canceled, the result is incomplete.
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

// merge adds the strings of another set, which must not be used again.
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

// textsAtOnce is the number of strings that one goroutine copies.
const textsAtOnce = 8 << 10

// strings returns contiguous copies of the strings, which keep no columns in memory and are fast to read.
// The set must be sorted. If the context is canceled, the result is incomplete.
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

// textArena copies strings out of batches into contiguous memory. It caches recent copies, because the
// same values recur in every batch.
type textArena struct {
	arena *strings.Builder
	known []string // the latest copy for each hash; the length is a power of two
	added int      // copies since known has grown
}

const (
	// An arena and its cache begin small, because most fields have few values.
	minArenaBytes = 2 << 10
	maxArenaBytes = 64 << 10
	minKnownTexts = 1 << 9
	maxKnownTexts = 1 << 15
)

var arenaSeed = maphash.MakeSeed()

// copyOf returns a copy of s. If isNew is false, s has certainly been copied before.
func (o *textArena) copyOf(s string) (own string, isNew bool) {
	if o.added >= len(o.known) && len(o.known) < maxKnownTexts {
		o.known = make([]string, max(8*len(o.known), minKnownTexts))
		o.added = 0
	}
	e := &o.known[maphash.String(arenaSeed, s)&uint64(len(o.known)-1)]
	if *e == s && s != "" {
		return *e, false
	}
	if o.arena == nil || o.arena.Len()+len(s) > o.arena.Cap() {
		size := minArenaBytes
		if o.arena != nil {
			size = min(2*o.arena.Cap(), maxArenaBytes)
		}
		o.arena = new(strings.Builder)
		o.arena.Grow(max(size, len(s)))
	}
	o.added++
	from := o.arena.Len()
	o.arena.WriteString(s)
	*e = o.arena.String()[from:]
	return *e, true
}
