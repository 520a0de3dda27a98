package manifest

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
)

func TestThinningIsStored(t *testing.T) {
	e := &Entry{ID: ulid.ULID{1}, Removed: 9, Thinning: &block.Thinning{Share: 50_000, Weight: 20, Policy: 1 << 31, At: time.Hour, Until: 90 * 24 * time.Hour,
		Waiting: true, Kept: []block.Kept{{Traces: 1, Spans: 2}, {Rule: 1<<32 - 1, Traces: 3, Spans: 1 << 40}}}}
	got, err := decodeEntry(e.encode())
	if err != nil || got.Removed != e.Removed || !reflect.DeepEqual(got.Thinning, e.Thinning) {
		t.Errorf("%+v, %v: want %+v", got.Thinning, err, e.Thinning)
	}
}

func TestThinIsRefusedAfterOtherRemovals(t *testing.T) {
	input, rollups := &Entry{ID: ulid.ULID{1}, Normal: Part{Rows: 1, Traces: 1}}, &Entry{ID: ulid.ULID{2}, Normal: Part{MaxEnd: 1}}
	before := &State{Blocks: []*Entry{input}}
	op := Thin{Replace{Job: ulid.ULID{9}, Inputs: []ulid.ULID{input.ID}, Outputs: []*Entry{{ID: ulid.ULID{3}, Normal: Part{MaxEnd: 1}}}, Why: Merged}, before}
	for _, s := range []*State{{Blocks: before.Blocks, LastTombstone: 1}, {Blocks: []*Entry{input, rollups}}} {
		if _, err := op.Apply(s); !errors.Is(err, ErrRefused) {
			t.Errorf("%+v: %v", s, err)
		}
	}
	after, err := op.Apply(before)
	if err != nil || after.Block(input.ID) != nil {
		t.Fatal(after, err)
	}
	if again, err := op.Apply(after); again != after || err != nil {
		t.Errorf("the second time: %v, %v", again, err)
	}
}
