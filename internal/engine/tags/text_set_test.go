package tags

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestTextSet compares the order of texts with the plain one: some are long and begin
// alike, some end with zeros, many are there more than once.
func TestTextSet(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 200 {
		var sets [2]textSet
		var all []string
		alike := strings.Repeat("/", rng.IntN(2*longPrefix))
		for range rng.IntN(2000) {
			b := []byte(alike[:rng.IntN(len(alike)+1)/9*9])
			for range rng.IntN(12) {
				b = append(b, "\x00\x00ab\xff"[rng.IntN(5)])
			}
			s := string(b)
			all = append(all, s)
			sets[rng.IntN(2)].add(s)
		}
		sets[0].ctx, sets[1].ctx = t.Context(), t.Context()
		if rng.IntN(2) == 0 {
			sets[1].sort()
		}
		sets[0].merge(&sets[1])
		sets[0].sort()
		slices.Sort(all)
		if all = slices.Compact(all); !slices.Equal(sets[0].strings(), all) {
			t.Fatalf("%d texts that begin with up to %d equal bytes: not in order, or not each once", len(all), len(alike))
		}
	}
}

// With a limit, the answer has the smallest texts, and few of the others are copied.
func TestValuesPastTheLimitAreNotCopied(t *testing.T) {
	const limit = 100
	const texts = 100_000
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	all := make([]string, texts)
	for i := range all {
		all[i] = strconv.Itoa(rng.IntN(texts / 2))
	}
	total, err := NewValues(&traceql.Field{Scope: traceql.ScopeSpan, Name: "user"}, false, nil, storage.TimeRange{}, limit, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for part := range slices.Chunk(all, texts/2) {
		fork := total.Fork()
		fork.texts.ctx = t.Context()
		for _, s := range part {
			fork.add(&traceql.Value{Type: traceql.String, S: s})
		}
		if err := total.Merge(t.Context(), fork); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for _, v := range total.Answer(t.Context()) {
		got = append(got, v.S)
	}
	runtime.ReadMemStats(&after)
	slices.Sort(all)
	if want := slices.Compact(all)[:limit]; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if bytes := (after.TotalAlloc - before.TotalAlloc) / texts; bytes > 10 { // a list of all texts takes 16 bytes for each
		t.Errorf("%d bytes were allocated for each text", bytes)
	}
}
