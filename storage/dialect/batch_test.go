package dialect_test

import (
	"context"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

type event struct{ name, key, value string }

// pass changes a span so that a test, if it is not inverted, finds its field.
func pass(rng *rand.Rand, s *spans.Span, events *[]event, t dialect.Test) {
	text := "/some"
	if len(t.Values) > 0 {
		text = strings.ReplaceAll(t.Values[rng.IntN(len(t.Values))], "*", "x")
	}
	number, _ := strconv.Atoi(text)
	switch t.Field.Of {
	case storage.OfSpan:
		s.Attributes[t.Field.Key] = text
	case storage.OfResource:
		s.Resource[t.Field.Key] = text
	case storage.OfName:
		s.Name = text
	case storage.OfParentID:
		s.Parent = spans.ID(2)
	case storage.OfScopeName:
		s.Scope = text
	case storage.OfKind:
		s.Kind = ptrace.SpanKind(number)
	case storage.OfStatus:
		s.Status = ptrace.StatusCode(number)
	case storage.OfStatusMessage:
		s.Message = text
	case storage.OfEventName:
		*events = append(*events, event{name: text})
		if t.Twice {
			*events = append(*events, event{name: text})
		}
	case storage.OfEvent:
		*events = append(*events, event{"exception", t.Field.Key, text})
	default:
		panic("a row tests a new kind of field: the batch of storage/block/indexer must have it, or no block can be written")
	}
	if t.Above != "" {
		s.Attributes[t.Above] = text + "/below"
	}
}

// nearRows returns a batch whose spans each pass most tests of a row or two.
func nearRows(t *testing.T, rng *rand.Rand) storage.Batch {
	start := time.Unix(1_700_000_000, 0)
	sent := spans.New()
	for i := range uint64(1 + rng.IntN(200)) {
		s := spans.Span{Trace: spans.TraceID(1 + i), ID: spans.ID(1), Start: start, Attributes: spans.Attributes{}, Resource: spans.Attributes{}}
		var events []event
		for range 1 + rng.IntN(2) {
			d := dialect.All[rng.IntN(len(dialect.All))]
			for _, test := range d.When {
				if isMiss := rng.IntN(8) == 0; isMiss == test.Not {
					pass(rng, &s, &events, test)
				}
			}
			for _, m := range d.Means {
				if m.Key != "" && rng.IntN(4) > 0 {
					s.Attributes[m.Key] = rng.IntN(3)
				}
			}
		}
		added := sent.Add(s)
		for _, e := range events {
			to := added.Events().AppendEmpty()
			to.SetName(e.name)
			to.Attributes().PutStr(e.key, e.value)
		}
	}
	set := columns.New("live", columns.DefaultOptions())
	if _, err := set.Append(sent.OTLP(), uint64(start.UnixNano())); err != nil {
		t.Fatal(err)
	}
	batches, err := set.Parts()[0].(storage.Scanner).Batches(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return batches[0]
}

func TestBatchAgreesWithSpan(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	table := dialect.Current()
	columnOf := func(ctx context.Context, b storage.Batch, f storage.Field) storage.Column {
		c, err := b.Column(ctx, f)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	unchanged := map[storage.Field]bool{}
	for _, d := range dialect.All {
		for _, m := range d.Means {
			unchanged[m.Field] = true
		}
	}
	fields := slices.Collect(maps.Keys(unchanged))
	for round := 0; round < 6 || len(unchanged) > 0; round++ {
		if round == 100 {
			t.Fatalf("no row has changed %v", unchanged)
		}
		sent := nearRows(t, rng)
		read := map[storage.Field]storage.Column{}
		for _, f := range slices.Concat(table.Fields(), slices.DeleteFunc(slices.Clone(fields), dialect.IsTrait)) {
			read[f] = columnOf(t.Context(), sent, f)
		}
		ctx := t.Context()
		if round%2 == 0 {
			ctx = storage.WithRowByRow(ctx)
		}
		meant := table.Batch(sent)
		for _, f := range fields {
			c := columnOf(ctx, meant, f)
			for row := range sent.Rows() {
				own := func(f storage.Field) storage.Value { return storage.ValueAt(read[f], row) }
				want := table.Span(own)(f)
				if got := storage.ValueAt(c, row); !reflect.DeepEqual(got, want) {
					t.Fatalf("%v of row %d: got %v, want %v", f, row, got, want)
				}
				if !reflect.DeepEqual(own(f), want) {
					delete(unchanged, f)
				}
			}
		}
	}
}
