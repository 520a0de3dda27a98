package duplicates

import (
	"context"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// startsOnly is a batch of one trace whose IDs cannot be read.
type startsOnly struct {
	storage.Batch
	t      *testing.T
	starts startColumn
}

type startColumn struct {
	storage.Column
	at []int64
}

func (c startColumn) Ints() []int64 { return c.at }

func (b startsOnly) Column(_ context.Context, f storage.Field) (storage.Column, error) {
	if f.Of != storage.OfStart {
		b.t.Errorf("field %v is read", f)
	}
	return b.starts, nil
}

func (b startsOnly) Traces(context.Context) (*storage.TraceRows, error) {
	n := len(b.starts.at)
	return &storage.TraceRows{IDs: []trace.ID{{1}}, First: []uint32{0, uint32(n)}, Start: []uint64{uint64(b.starts.at[0])}, End: []uint64{uint64(b.starts.at[n-1])}}, nil
}

// TestPrefilter compares two fragments of a trace, whose IDs matter only if spans start together.
func TestPrefilter(t *testing.T) {
	open := func(starts ...int64) *Spans {
		s, err := Open(t.Context(), Key{}, []storage.Batch{startsOnly{t: t, starts: startColumn{at: starts}}})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	for _, c := range []struct {
		later    []int64
		maxSpans int
		want     int // traces whose IDs are compared
		tooLarge int
	}{
		{[]int64{11, 13, 29}, 10, 0, 0},
		{[]int64{12, 13, 29}, 10, 1, 0},
		{[]int64{9, 30}, 10, 1, 0},
		{[]int64{31, 40}, 10, 0, 0},
		{[]int64{12}, 3, 0, 1},
	} {
		both := Comparison{Earlier: open(10, 12, 30), Later: open(c.later...), MaxSpans: c.maxSpans}
		got, err := both.prefilter(t.Context(), []Shared{{}})
		if err != nil || len(got) != c.want || len(both.out.tooLarge) != c.tooLarge {
			t.Errorf("later spans at %d: %v, %d too large (%v)", c.later, got, len(both.out.tooLarge), err)
		}
		both.Earlier.Close()
		both.Later.Close()
	}
}
