package storeclock

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
)

const day = 24 * time.Hour

// lab has a store whose clock is some time ahead of a synctest bubble's.
type lab struct {
	t     *testing.T
	store *backendtest.Memory
	ahead time.Duration
	log   bytes.Buffer
}

func inLab(t *testing.T, test func(*testing.T, *lab)) {
	synctest.Test(t, func(t *testing.T) {
		l := &lab{t: t}
		l.store = &backendtest.Memory{Now: func() time.Time { return time.Now().Add(l.ahead) }}
		test(t, l)
	})
}

func (l *lab) start(o Options) *Clock {
	o.Logger = slog.New(slog.NewTextHandler(&l.log, nil))
	return New(l.store, o)
}

func (l *lab) read(c *Clock) Reading {
	l.t.Helper()
	r, err := c.Read(l.t.Context())
	if err != nil {
		l.t.Fatal(err)
	}
	return r
}

func (l *lab) warnings() int { return strings.Count(l.log.String(), "level=WARN") }

func TestDisagreement(t *testing.T) {
	for _, ahead := range []time.Duration{30 * day, -30 * day, 2 * time.Minute} {
		inLab(t, func(t *testing.T, l *lab) {
			c := l.start(Options{})
			for i, offset := range []time.Duration{ahead, ahead, 0} {
				l.ahead = offset
				r, lag := l.read(c), max(-offset, 0)
				if time.Since(r.Due) != lag || time.Until(r.Latest) != max(offset, 0) || r.Settled != (i == 1) || c.Offset() != offset || c.Lag(t.Context()) != lag {
					t.Errorf("%v ahead at %v: %+v, offset %v", offset, time.Now(), r, c.Offset())
				}
				if behind, isKnown := c.Behind(t.Context()); behind != max(offset, 0) || !isKnown {
					t.Errorf("%v ahead: the machine is %v behind, known: %t", offset, behind, isKnown)
				}
				if c.Passed(t.Context(), r.Due, time.Second) || !c.Passed(t.Context(), r.Due.Add(-2*time.Second), time.Second) {
					t.Errorf("%v ahead: Passed disagrees with %+v", offset, r)
				}
				time.Sleep(Interval)
			}
			if l.warnings() != 1 || !strings.Contains(l.log.String(), "agree again") {
				t.Errorf("want a warning and its end:\n%s", &l.log)
			}
		})
	}
}

func TestSlowOrAbsentStore(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		down := true
		l.store.Around = func(_, _ string, do func() error) error {
			if down {
				return errors.New("the store is down")
			}
			defer time.Sleep(5 * time.Minute)
			return do()
		}
		c := l.start(Options{})
		if c.Passed(t.Context(), time.Now().Add(-3650*day), day) {
			t.Error("the machine's clock alone has decided")
		}
		down = false
		if l.read(c); c.Offset() != 0 || l.warnings() > 0 {
			t.Errorf("a slow store has the offset %v", c.Offset())
		}
		down = true
		if time.Sleep(day); !c.Passed(t.Context(), time.Now().Add(-time.Hour), time.Minute) {
			t.Error("the time stands still while the store is down")
		}
	})
}

// TestJumps moves the only clock, as a directory has, under a running process and between two processes.
func TestJumps(t *testing.T) {
	type step struct{ passes, ahead, doubted time.Duration }
	for name, steps := range map[string][]step{
		"corrected":        {{0, 30 * day, 30 * day}, {time.Minute, 30 * day, 30 * day}, {0, 0, 0}},
		"not corrected":    {{0, 30 * day, 30 * day}, {23 * time.Hour, 30 * day, 30 * day}, {time.Hour, 30 * day, 0}},
		"a short jump":     {{0, 3 * time.Hour, 3 * time.Hour}, {3 * time.Hour, 3 * time.Hour, 0}},
		"too short":        {{0, 40 * time.Minute, 0}},
		"used once a week": {{0, 7 * day, 7 * day}, {0, 14 * day, 7 * day}},
		"ahead twice":      {{0, 30 * day, 30 * day}, {0, 0, 0}, {0, 30 * day, 30 * day}},
		"set back":         {{0, -30 * day, 0}, {0, 0, 0}},
	} {
		for _, restarts := range []bool{false, true} {
			inLab(t, func(t *testing.T, l *lab) {
				o := Options{DoubtJumps: true}
				if restarts { // a running process has its monotonic clock, which a test cannot part from the other
					o.Now = l.store.Now
				}
				c := l.start(o)
				l.read(c)
				for i, s := range steps {
					time.Sleep(s.passes)
					l.read(c)
					if l.ahead = s.ahead; restarts {
						c = l.start(o)
					} else {
						time.Sleep(Interval)
					}
					r := l.read(c)
					if (c.Jump()-s.doubted).Abs() > Interval || r.Store.Sub(r.Due) < s.doubted {
						t.Errorf("%s, restarts: %t, step %d: the jump is %v in %+v", name, restarts, i, c.Jump(), r)
					}
				}
				if want := steps[0].ahead.Abs() > day; restarts && (l.warnings() > 0) != want {
					t.Errorf("%s: want a warning: %t\n%s", name, want, &l.log)
				}
			})
		}
	}
}

// TestDailySleep has a laptop that sleeps for a weekend, and then twice a day. Each sleep must count in the end,
// and only the weekend may look like a jump of more than a day.
func TestDailySleep(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		o := Options{DoubtJumps: true, Now: l.store.Now}
		l.read(l.start(o))
		l.ahead = 64 * time.Hour
		monday := l.read(l.start(o)).Store
		for range 7 {
			for _, asleep := range []time.Duration{2 * time.Hour, 14 * time.Hour} {
				c := l.start(o)
				l.read(c)
				time.Sleep(4 * time.Hour)
				l.read(c)
				l.ahead += asleep
				c = l.start(o)
				r := l.read(c)
				doubted := r.Store.Sub(r.Due)
				if doubted < asleep || r.Store.Sub(monday) >= day && (doubted > day || c.Jump() > day) {
					t.Fatalf("%v after the weekend, %v are in doubt, and the jump is %v", r.Store.Sub(monday), doubted, c.Jump())
				}
			}
		}
	})
}

// TestLongJump checks that a jump never counts toward a shorter retention, whatever restarts and sleeps follow it.
func TestLongJump(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		o := Options{DoubtJumps: true, Now: l.store.Now}
		stored := l.read(l.start(o)).Store
		l.ahead = 30 * day
		for days := range 16 {
			c := l.start(o)
			r := l.read(c)
			short := r.For(14 * day)
			if isDue := short.Due.Sub(stored) >= 14*day; isDue != (days >= 15) || (short.Unconfirmed > 0) == isDue { // last night is still in doubt
				t.Errorf("day %d: %+v", days, short)
			}
			if long := r.For(90 * day); long.Unconfirmed > 0 || !long.Due.Equal(r.Due) || c.LagFor(t.Context(), 14*day) != r.Store.Sub(short.Due) {
				t.Errorf("day %d, with a longer retention: %+v", days, long)
			}
			time.Sleep(8 * time.Hour)
			l.read(c)
			l.ahead += 16 * time.Hour
		}
	})
}

// TestPassedAfterSetback has a date from a clock that was a month behind.
func TestPassedAfterSetback(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		o := Options{DoubtJumps: true, Now: l.store.Now}
		l.read(l.start(o))
		l.ahead = -30 * day
		date := l.read(l.start(o)).Store
		l.ahead = 0
		c := l.start(o)
		for hours := 0; hours < 48; hours += 5 {
			if got := c.Passed(t.Context(), date, day); got != (hours > 24) {
				t.Errorf("after %d hours, a day has passed: %t", hours, got)
			}
			time.Sleep(5 * time.Hour)
		}
	})
}

// TestBehindAtEachBoot has a machine without a hardware clock, which must not stop retention.
func TestBehindAtEachBoot(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		o := Options{DoubtJumps: true, Now: l.store.Now}
		began := l.read(l.start(o)).Store
		for range 2 * maxJumps {
			l.ahead = -20 * 365 * day
			c := l.start(o)
			early := l.read(c).Store
			l.ahead = 0
			c = l.start(o)
			l.read(c)
			time.Sleep(day)
			r := l.read(c).For(14 * day)
			if !r.Due.Equal(r.Store) || !r.Misdated(early, 14*day) || r.Misdated(began, 14*day) || len(r.setbacks) > maxJumps+1 {
				t.Fatalf("after %v: %+v", time.Since(began), r)
			}
		}
	})
}
