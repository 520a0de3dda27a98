package replicate

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// does is what an ingester does with a portion, and when it is asked to build it.
type does struct {
	after   time.Duration
	err     error
	promote time.Duration
	wont    error
}

// TestDecision sends a portion to the owners a, b and c, where a is the designated builder.
func TestDecision(t *testing.T) {
	const ms = time.Millisecond
	never := time.Hour
	dead := errors.New("connection refused")
	full := &portion.Refusal{Reason: "live_bytes", Detail: "full", RetryAfter: 3 * time.Second}
	for name, tc := range map[string]struct {
		a, b, c does
		after   time.Duration // from the push to its answer
		err     string        // part of it; empty: safe
		builds  string        // who does in the end
		aborted string        // who is told that the portion was given up
	}{
		"all in time":                     {does{after: 5 * ms}, does{after: 3 * ms}, does{after: 9 * ms}, 5 * ms, "", "a", ""},
		"the builder is the last":         {does{after: 9 * ms}, does{after: 3 * ms}, does{after: 3 * ms}, 9 * ms, "", "a", ""},
		"a slow follower":                 {does{after: 5 * ms}, does{after: 3 * ms}, does{after: never}, 5 * ms, "", "a", ""},
		"a dead follower":                 {does{after: 5 * ms}, does{after: 6 * ms}, does{err: dead}, 6 * ms, "", "a", ""},
		"a silent builder":                {does{after: never}, does{after: 3 * ms, promote: 4 * ms}, does{after: 5 * ms}, 79 * ms, "", "b", ""},
		"a builder that is late":          {does{after: 90 * ms}, does{after: 5 * ms, promote: 4 * ms}, does{after: 3 * ms}, 75 * ms, "", "ac", ""},
		"… and comes before the promoted": {does{after: 77 * ms}, does{after: 3 * ms, promote: 50 * ms}, does{after: 5 * ms}, 77 * ms, "", "ab", ""},
		"all are slow":                    {does{after: 190 * ms}, does{after: 100 * ms}, does{after: 120 * ms}, 190 * ms, "", "a", ""},
		"… and the builder is silent":     {does{after: never}, does{after: 100 * ms}, does{after: 120 * ms}, 200 * ms, "", "b", ""},
		"a dead builder":                  {does{err: dead}, does{after: 5 * ms}, does{after: 3 * ms, promote: 4 * ms}, 7 * ms, "", "c", ""},
		"… and one follower is late":      {does{err: dead}, does{after: 100 * ms}, does{after: 90 * ms, promote: 4 * ms}, 100 * ms, "", "c", ""},
		"nobody but the builder has it":   {does{after: 5 * ms}, does{err: dead}, does{after: never}, 2 * time.Second, "c/", "a", "bc"},
		"two are dead":                    {does{after: 5 * ms}, does{err: dead}, does{err: dead}, 0, "connection refused", "a", "bc"},
		"the promoted is silent":          {does{after: never}, does{after: 3 * ms, promote: never}, does{after: 5 * ms}, 150 * ms, "", "c", ""},
		"the promoted does not know it":   {does{err: dead}, does{after: 3 * ms, wont: peer.ErrUnknown}, does{after: 5 * ms}, 5 * ms, "", "c", ""},
		"nobody wants to build":           {does{err: dead}, does{after: 3 * ms, wont: full}, does{after: 5 * ms, wont: full}, 5 * ms, "full", "", "bc"},
		"the builder refuses":             {does{after: 4 * ms, err: full}, does{after: 3 * ms}, does{after: 5 * ms}, 4 * ms, "(live_bytes)", "", "bc"},
		"… when another one builds":       {does{after: 90 * ms, err: full}, does{after: 3 * ms, promote: 20 * ms}, does{after: 5 * ms}, 95 * ms, "", "b", ""},
		"… when the promoted is silent":   {does{after: 90 * ms, err: full}, does{after: 3 * ms, promote: never}, does{after: 5 * ms}, 2 * time.Second, "(live_bytes)", "", "bc"},
		"followers refuse":                {does{after: 5 * ms}, does{err: full}, does{err: full}, 0, "retry after 3s", "a", ""},
		"nobody answers":                  {does{after: never}, does{after: never}, does{after: never}, 2 * time.Second, "no answer after 2s", "", "bc"},
		"followers answer after the end":  {does{after: 4 * ms, err: full}, does{after: 500 * ms}, does{after: 900 * ms}, 4 * ms, "(live_bytes)", "", "bc"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, DefaultConfig(), 3, 3)
				for i, d := range []does{tc.a, tc.b, tc.c} {
					c.ingesters[i].push = func(*portion.Portion) (time.Duration, error) { return d.after, d.err }
					c.ingesters[i].promote = func(portion.ID) (time.Duration, error) { return d.promote, d.wont }
				}
				var freed atomic.Int64
				d := c.delivery(&freed, 0, 1, 2)
				start := time.Now()
				_, err := c.Replicate(t.Context(), d)
				if took := time.Since(start); took != tc.after {
					t.Errorf("decided after %s, want %s", took, tc.after)
				}
				if (err == nil) != (tc.err == "") || err != nil && !strings.Contains(err.Error(), tc.err) {
					t.Errorf("got %v, want %q", err, tc.err)
				}
				if err != nil && refusal(err) == nil {
					t.Errorf("%v does not say when to try again", err)
				}
				c.Wait()
				if n := freed.Load(); n != 1 {
					t.Errorf("freed %d times", n)
				}
				builds, aborted := "", ""
				for _, f := range c.ingesters {
					if f.builds[d.ID()] {
						builds += f.id.Name
					}
					if f.aborted[d.ID()] {
						aborted += f.id.Name
					}
					if n := c.tracked[f.id].sending; n != 0 {
						t.Errorf("%d bytes are still under way to %s", n, f.id)
					}
				}
				if builds != tc.builds || aborted != tc.aborted {
					t.Errorf("%q build, want %q; %q were told of the end, want %q", builds, tc.builds, aborted, tc.aborted)
				}
			})
		})
	}
}

// TestPanic makes one call panic. The other owners decide the outcome, and the buffer is not reused.
func TestPanic(t *testing.T) {
	c := newCluster(t, DefaultConfig(), 3, 3)
	c.ingesters[0].push = func(*portion.Portion) (time.Duration, error) { panic("test") }
	var freed atomic.Int64
	d := c.delivery(&freed, 0, 1, 2)
	if _, err := c.Replicate(t.Context(), d); err != nil {
		t.Error(err)
	}
	c.Wait()
	if freed.Load() != 0 {
		t.Error("bytes were given back that may still be in use")
	}
}

// TestErrorNamesEachOnce checks that the client's error names each ingester once.
func TestErrorNamesEachOnce(t *testing.T) {
	c := newCluster(t, DefaultConfig(), 3, 3)
	b := c.ingesters[1].id.String()
	c.ingesters[0].push = func(*portion.Portion) (time.Duration, error) { return 0, errors.New("connection refused") }
	c.ingesters[1].push = func(*portion.Portion) (time.Duration, error) { return 0, fmt.Errorf("push to ingester %s: reset", b) }
	var freed atomic.Int64
	_, err := c.Replicate(t.Context(), c.delivery(&freed, 0, 1, 2))
	c.Wait()
	for _, f := range c.ingesters {
		if err == nil || strings.Count(err.Error(), f.id.String()) != 1 {
			t.Errorf("%s is not named once: %v", f.id, err)
		}
	}
}
