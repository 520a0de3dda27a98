package compactor

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/transfer/storecopy"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// on returns a lab with the same rules on another store.
func (l *rulesLab) on(store backend.Store) *rulesLab {
	other := &rulesLab{lab: newLab(l.t, store, 1), cfg: l.cfg, began: l.began}
	other.start()
	return other
}

// unpack copies the files of some stores into a new one. If manifests is false, it omits them as a backup does.
func unpack(t *testing.T, manifests bool, stores ...backend.Store) backend.Store {
	t.Helper()
	to := new(backendtest.Memory)
	for _, from := range stores {
		err := from.List(t.Context(), "", func(o backend.Object) error {
			if class, _ := backend.Classify(o.Key); !class.IsTenantData() || class == backend.Manifest && !manifests {
				return nil
			}
			data, _, err := from.Read(t.Context(), o.Key, "")
			if err != nil {
				return err
			}
			return to.Put(t.Context(), o.Key, data)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := backend.Claim(t.Context(), to, backend.NewIdentity("lab")); err != nil {
		t.Fatal(err)
	}
	return to
}

// TestCombinedStoresOracle copies a store at random times while it is merged and thinned. It then combines two
// copies in each way that the manual describes.
func TestCombinedStoresOracle(t *testing.T) {
	seed := testseed.New(t)
	testwait.Bubble(t, func(t *testing.T) {
		const each = 20
		r, ctx := rand.New(rand.NewPCG(seed, 0)), t.Context()
		l := newRulesLab(t, seed, exampleRules, func(c *Config) { c.RollupRetention = 396 * day })
		var copies []backend.Store
		var spans []float64 // that each copy counts
		take := func() {
			copies, spans = append(copies, unpack(t, true, l.store)), append(spans, float64(len(l.pushed)))
		}
		now := time.Duration(0)
		for n := range 4 {
			now += []time.Duration{time.Minute, 2 * time.Hour, 20 * time.Hour}[r.IntN(3)] + 10*time.Minute
			l.at(now)
			l.pushMany(1+n*each, each)
			take()
		}
		for _, later := range []time.Duration{day, 5 * day, 35 * day, 100 * day} {
			l.at(now + later)
			l.at(now + later + day) // deletes the replaced blocks
			take()
		}
		count := func(in *rulesLab) float64 { return totalOf(in.metrics(ctx, thinned, "{} | count_over_time()", day)) }
		for older := range len(copies) - 1 {
			first := max(older+1, 5) // the first that is thinned
			newer := first + r.IntN(len(copies)-first)

			both := l.on(unpack(t, false, copies[older], copies[newer]))
			if _, err := both.manifests.Rebuild(ctx, thinned, false); err != nil {
				t.Fatal(err)
			}
			both.checkAllRollups(l.all())

			from, to := older, newer
			if r.IntN(2) == 0 {
				from, to = to, from
			}
			merged := unpack(t, true, copies[to])
			res, err := storecopy.Copy(ctx, copies[from], merged, storecopy.Options{Merge: true})
			if err != nil {
				t.Fatal(err)
			}
			if got := count(l.on(merged)); got < spans[to] || got > spans[newer] || got < spans[newer] && len(res.Omitted) == 0 {
				t.Errorf("copy %d with %v spans, merged into copy %d with %v, counts %v: %+v", from, spans[from], to, spans[to], got, res.Omitted)
			}
		}
	})
}

// TestThinnedCountsAtAnyTimes asks for ranges and steps that are not whole minutes, with and without cached counts.
func TestThinnedCountsAtAnyTimes(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, exampleRules, func(c *Config) { c.RollupRetention = 396 * day })
		time.Sleep(10*time.Minute + 20*time.Second)
		pushed := time.Since(l.began)
		l.pushMany(1, 100)
		for _, age := range []time.Duration{5 * day, 100 * day} {
			l.at(age)
			for _, c := range []struct {
				function       string
				from, to, step time.Duration // from the push; without a step the query is instant
				least, most    float64
				estimated      bool
			}{
				{"count_over_time()", -5*time.Minute - time.Second, time.Hour + 7*time.Second, 0, 200, 200, false},
				{"histogram_over_time(duration)", -5 * time.Minute, time.Hour, 0, 200, 200, false},
				{"rate()", -5 * time.Minute, 1700 * time.Second, 0, 0.1, 0.1, false},
				{"count_over_time()", -5 * time.Minute, time.Hour, 270 * time.Second, 200, 200, false},
				{"count_over_time()", -5 * time.Minute, time.Hour, 15 * time.Second, 200, 200, true},
				{"count_over_time()", -5 * time.Minute, 10 * time.Second, 0, 95, 120, true}, // half of the minute
				{"count_over_time()", time.Minute, time.Hour, 0, 0, 0, false},
			} {
				q, err := traceql.Parse("{} | " + c.function)
				if err != nil {
					t.Fatal(err)
				}
				at := func(d time.Duration) uint64 { return uint64(l.began.Add(pushed + d).UnixNano()) }
				for range 2 {
					a, err := l.q.QueryMetrics(t.Context(), thinned, &traceql.MetricsRequest{Query: q, Start: at(c.from), End: at(c.to), Step: uint64(c.step), Instant: c.step == 0})
					if err != nil {
						t.Fatal(err)
					}
					if got := totalOf(a); got < c.least || got > c.most || a.Estimated != c.estimated {
						t.Errorf("after %v, %s: %v, estimated: %t", age, fmt.Sprint(c), got, a.Estimated)
					}
				}
			}
		}
	})
}
