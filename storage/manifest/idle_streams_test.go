package manifest

import (
	"testing"
	"time"
	"uuid"

	"github.com/clewtrace/clew/storage/block"
)

// A distributor's coverage is dropped after 7 idle days, but not while any of its streams is active.
func TestIdleStreams(t *testing.T) {
	s := new(State)
	add := func(day float64, boot byte, builder string, seq uint64) {
		t.Helper()
		at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(day * 24 * float64(time.Hour)))
		next, err := Add{Block: &Entry{ID: [16]byte{builder[0], boot, byte(seq >> 8), byte(seq)}, Committed: at.UnixNano()},
			Coverage: []block.Coverage{{Boot: uuid.UUID{boot}, Builder: builder, Intervals: block.Intervals{{From: seq, To: seq}}}}}.Apply(s)
		if err != nil {
			t.Fatal(err)
		}
		s = next
		s.Version++
	}
	covered := func(boot byte, builder string) bool {
		return s.Covered(&block.Coverage{Boot: uuid.UUID{boot}, Builder: builder}, 1)
	}
	add(0, 1, "a", 1) // idle from now on
	add(0, 2, "a", 1) // idle, but for its other stream
	for hour := range 9 * 24 {
		add(float64(hour)/24+0.01, 2, "b", uint64(hour)+1)
		if day := hour / 24; day < 7 && !covered(1, "a") || day >= 8 && covered(1, "a") {
			t.Fatalf("day %d: covered: %t", day, covered(1, "a"))
		}
	}
	if !covered(2, "a") || !covered(2, "b") {
		t.Error("a distributor that goes on was forgotten")
	}
	if len(s.versionTimes) > 8*24 {
		t.Errorf("%d times are kept", len(s.versionTimes))
	}
}

// TestIdleStreamsWithWrongClock adds a block while a clock is far ahead, or after one was far behind.
func TestIdleStreamsWithWrongClock(t *testing.T) {
	for _, days := range [][]int{{0, 1, 30}, {-30, -29, 0}, {0, 30, 60}} {
		s := new(State)
		for i, day := range days {
			id := byte(i + 1)
			at := time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)
			next, err := Add{Block: &Entry{ID: [16]byte{id}, Committed: at.UnixNano()},
				Coverage: []block.Coverage{{Boot: uuid.UUID{id}, Builder: "a", Intervals: block.Intervals{{From: 1, To: 1}}}}}.Apply(s)
			if err != nil {
				t.Fatal(err)
			}
			s = next
			s.Version++
		}
		if len(s.Coverage) != len(days) {
			t.Errorf("days %v: %d streams are left", days, len(s.Coverage))
		}
	}
}
