package scan

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

type substring string

func (s substring) Index(text string) int { return strings.Index(text, string(s)) }

// distinctTexts returns a span for each row. Most have a text of their own, as an attribute and in an event.
func distinctTexts(t *testing.T, rng *rand.Rand, rows int) (set *columns.Set, texts []string) {
	td := ptrace.NewTraces()
	spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	texts = make([]string, rows)
	for row := range texts {
		s := spans.AppendEmpty()
		s.SetTraceID(pcommon.TraceID{1, byte(row >> 8), byte(row)})
		s.SetSpanID(pcommon.SpanID{1})
		s.SetStartTimestamp(blocktest.TestEpoch)
		if rng.IntN(4) > 0 {
			texts[row] = fmt.Sprint("order ", rng.Uint64())
			s.Attributes().PutStr("text", texts[row])
			s.Events().AppendEmpty().Attributes().PutStr("text", texts[row])
		}
	}
	request, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	set = columns.New("texts", columns.DefaultOptions())
	if err == nil {
		_, err = set.Append(request, blocktest.RandomArrival)
	}
	if err != nil {
		t.Fatal(err)
	}
	return set, texts
}

// TestFirstSearchKeepsNoTexts checks that the first search of a column finds all texts with a needle, decodes only the
// pages of its rows and caches none, and that the second one has the column cached.
func TestFirstSearchKeepsNoTexts(t *testing.T) {
	const rows, pageRows, needle = 3000, 100, substring("77")
	seed := testseed.New(t)
	set, texts := distinctTexts(t, rand.New(rand.NewPCG(seed, 0)), rows)
	opts := formattest.TestOptions()
	opts.PageRows = pageRows
	objects, meta := formattest.WriteSet(t, set, opts)
	wanted := storage.NewBitmap(rows)
	wanted.SetRange(150, 1050)
	wanted.Set(rows - 1)

	for _, of := range []storage.FieldOf{storage.OfSpan, storage.OfEvent} {
		kept, err := cache.New(64<<20, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(kept.Close)
		var u load.Usage
		ctx := load.WithUsage(t.Context(), &u)
		batches, err := Batches(ctx, load.New(blocktest.LocalMemory{Memory: objects}, meta, kept), false)
		if err != nil {
			t.Fatal(err)
		}
		b, f := batches[0].(*batch), storage.Field{Of: of, Key: "text"}
		search := func() (c storage.Column, cached bool) {
			if of == storage.OfEvent {
				c, err = b.ListsWith(ctx, f, wanted, needle)
			} else if c, err = b.TextsWith(ctx, f.Key, wanted, needle); c == nil && err == nil {
				c, err = b.Column(ctx, f)
			}
			if err != nil {
				t.Fatal(err)
			}
			kept.Wait()
			return c, b.groups[0].IsCached(b.columnsOf(b.groups[0].Group, f)[0])
		}
		first, cached := search()
		if pages := u.Pages.Load(); cached || pages != 11 {
			t.Errorf("%v: the first search has decoded %d pages and cached them (%t), want 11 and no caching", f, pages, cached)
		}
		second, cached := search()
		if !cached {
			t.Errorf("%v: the second search has not cached the column", f)
		}
		for row := range wanted.Each {
			want := storage.Value{Type: storage.Text, Text: texts[row]}
			if of == storage.OfEvent {
				want = storage.Value{Type: storage.List, List: []storage.Value{want}}
			}
			for _, c := range []storage.Column{first, second} {
				got := storage.ValueAt(c, row)
				if mayLack := needle.Index(texts[row]) < 0; !reflect.DeepEqual(got, want) && (!mayLack || got.Type != storage.None) {
					t.Fatalf("%v: row %d has %v, want %v", f, row, got, want)
				}
			}
		}
	}
}
