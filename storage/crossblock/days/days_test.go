package days

import (
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/rollups"
)

const someDay = 20000 * Minutes

func stepsOf(fromHour, toHour, hours uint64) Steps {
	begin := uint64(someDay) * nanosPerMinute
	return Steps{begin + fromHour*nanosPerHour, begin + toHour*nanosPerHour, hours * nanosPerHour}
}

func TestStepsNeedFewCells(t *testing.T) {
	h := &Head{Day: someDay}
	day, six, two, one := cellOf(0, 0), cellOf(1, 0), cellOf(2, 0), cellOf(3, 0)
	for _, c := range []struct {
		steps Steps
		want  []Piece
	}{
		{stepsOf(0, 48, 48), []Piece{day}},
		{stepsOf(0, 24, 12), []Piece{six, six + 1, six + 2, six + 3}},
		{stepsOf(5, 29, 12), []Piece{one + 5, six + 1, two + 6, two + 7, one + 16, one + 17, six + 3}},
		{stepsOf(24, 48, 1), nil},
	} {
		if got := h.appendCells(nil, c.steps, 0, 0); !slices.Equal(got, c.want) {
			t.Errorf("%+v: %v, want %v", c.steps, got, c.want)
		}
	}
	if last := cellOf(3, Minutes-1); last+1 != firstShard {
		t.Errorf("the last cell is %d, and the first shard %d", last, firstShard)
	}
}

func TestStepsThatDivideHours(t *testing.T) {
	at := func(minute uint64) uint64 { return (someDay + minute) * nanosPerMinute }
	odd := Steps{at(60), at(60 + 2*330), 330 * nanosPerMinute}
	for _, c := range []struct {
		first, last uint64
		want        bool
	}{
		{at(130), at(389), true},
		{at(70), at(389), false}, // its hour begins with the step
		{at(130), at(390), false},
		{at(400), at(500), false}, // its hour begins in the earlier step
		{at(430), at(500), true},
		{at(430), at(800), false},
	} {
		if got := odd.Allow(c.first, c.last); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// FuzzDecode checks that no bytes make the decoder panic, even if the checksum of the head is right.
func FuzzDecode(f *testing.F) {
	f.Add(Encode(1, rollups.Operations, someDay, rollups.ByAll, nil))
	f.Fuzz(func(_ *testing.T, b []byte) {
		if len(b) < HeadBytes {
			return
		}
		head := slices.Clone(b[:HeadBytes])
		sum := checksum(1, head[:HeadBytes-4])
		copy(head[HeadBytes-4:], []byte{byte(sum), byte(sum >> 8), byte(sum >> 16), byte(sum >> 24)})
		h, _ := ParseHead(1, head)
		for _, r := range h.Runs(h.Choose(rollups.Operations, &rollups.Finest, stepsOf(0, 24, 1))) {
			r.Decode(b[min(r.Offset, int64(len(b))):min(r.Offset+r.Length, int64(len(b)))])
		}
	})
}
