package storage

import (
	"testing"
	"time"
)

func TestLength(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	at := func(d time.Duration) uint64 { return uint64(now.Add(d).UnixNano()) }
	for _, c := range []struct {
		from, to uint64
		want     time.Duration
	}{
		{at(-time.Hour), at(0), time.Hour}, {at(-time.Hour), 0, time.Hour}, {at(-3 * time.Hour), at(-time.Hour), 2 * time.Hour},
		{at(-time.Hour), at(Ahead - time.Second), time.Hour - time.Second}, {at(-time.Hour), at(20 * time.Minute), time.Hour - maxQueryAge}, {at(-time.Hour), at(Ahead + time.Hour), 2 * time.Hour},
		{at(time.Hour), at(2 * time.Hour), 0}, {at(time.Hour), 0, 0},
	} {
		if got := (TimeRange{c.from, c.to}).Length(now); got != uint64(c.want) {
			t.Errorf("from %d to %d: %v, want %v", c.from, c.to, time.Duration(got), c.want)
		}
	}
}
