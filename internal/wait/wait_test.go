package wait

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if !Sleep(ctx, time.Second) || time.Since(began) != time.Second {
			t.Errorf("a whole pause ended after %s", time.Since(began))
		}
		if Sleep(ctx, time.Hour) || time.Since(began) != 3*time.Second {
			t.Errorf("an interrupted pause ended after %s", time.Since(began))
		}
		for range 100 { // select picks among ready cases at random
			if Sleep(ctx, 0) {
				t.Fatal("an ended context is reported as active")
			}
		}
	})
}

func TestEveryKeepsItsSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 75*time.Second)
		defer cancel()
		work := []time.Duration{3, 25, 0, 0, 0, 30}
		var got []time.Duration
		for range Every(ctx, 10*time.Second) {
			got = append(got, time.Since(began)/time.Second)
			time.Sleep(work[len(got)-1] * time.Second)
		}
		if want := []time.Duration{10, 20, 45, 50, 60, 70}; !slices.Equal(got, want) {
			t.Errorf("ticks at %d, want %d", got, want)
		}
	})
}

func TestBackoff(t *testing.T) {
	b := Backoff{First: 2, Max: 9}
	got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next(), b.Next()}
	b.Reset()
	got = append(got, b.Next())
	if want := []time.Duration{2, 4, 8, 9, 9, 2}; !slices.Equal(got, want) {
		t.Errorf("pauses %d, want %d", got, want)
	}
}

func TestRepeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended []time.Duration
		stop := Repeat(time.Minute, func(elapsed time.Duration) {
			time.Sleep(10 * time.Second)
			ended = append(ended, elapsed)
		})
		time.Sleep(135 * time.Second) // within the second call
		stop()
		want := []time.Duration{time.Minute, 130 * time.Second}
		if !slices.Equal(ended, want) {
			t.Errorf("the calls were at %v, want %v", ended, want)
		}

		stop = Repeat(0, func(time.Duration) { t.Error("called without an interval") })
		time.Sleep(time.Hour)
		stop()
	})
}
