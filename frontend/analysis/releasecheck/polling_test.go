package releasecheck

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// visit is a request to a live shop. It makes one query, unless it is refused.
type visit struct {
	call
	service, version, customer string
	at                         time.Duration // since the rollout
	code                       int
	query                      time.Duration
	queryFails                 bool
}

// live is a shop whose spans arrive while it is checked. Version 2 is rolled out at the time 0.
type live struct {
	*site
	rng      *rand.Rand
	set      *columns.Set
	q        *querier.Querier
	rollout  time.Time
	manner   string
	perMin   float64
	pending  []visit
	delays   map[string]time.Duration
	isNested bool // the customer is named by a span below the request's
}

const (
	liveBefore = 15 * time.Minute
	// exportEvery is how often an SDK sends its spans.
	exportEvery = 5 * time.Second
)

// randomOf returns the same numbers for a run, whatever runs before it.
func randomOf(seed uint64, name string, run int) *rand.Rand {
	return rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(name)))<<32+uint64(run)))
}

func between(rng *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(rng.Int64N(int64(to-from)))
}

func oneOf[T any](rng *rand.Rand, all ...T) T { return all[rng.IntN(len(all))] }

// emptyLive draws a shop and its rollout.
func emptyLive(t *testing.T, rng *rand.Rand) *live {
	l := &live{site: newSite(t), rng: rng, set: columns.New("live", columns.DefaultOptions()), rollout: began.Add(between(rng, 0, time.Minute)),
		manner: oneOf(rng, "at once", "rolling", "canary", "promoted canary"), perMin: oneOf(rng, 60., 60, 120), isNested: rng.IntN(2) == 0,
		delays: map[string]time.Duration{"1": between(rng, 0, exportEvery), "2": between(rng, 0, exportEvery)}}
	l.q = lab.QuerierOver(t, querier.DefaultConfig(), l.set)
	return l
}

// newLive also draws the visits until some time.
func newLive(t *testing.T, rng *rand.Rand, until time.Duration) *live {
	l := emptyLive(t, rng)
	service, large, step := randomService(rng, .02*rng.Float64()), .05+.25*rng.Float64(), between(rng, 20*time.Second, 90*time.Second)
	l.arrive(-liveBefore, until, l.perMin, func(v *visit) {
		v.call, v.customer = randomCall(rng, service), fmt.Sprint("c", rng.IntN(30))
		v.query = v.took / 3
		if rng.Float64() < large {
			v.customer = "large"
		}
	})
	if rng.IntN(2) == 0 {
		l.addStock(until)
	}
	l.shareOut(step)
	return l
}

// addStock adds another service that has the same database.
func (l *live) addStock(until time.Duration) {
	l.arrive(-liveBefore, until, l.perMin/3, func(v *visit) {
		v.service, v.operation, v.took, v.query = "stock", "GET /stock", 9*time.Millisecond, 3*time.Millisecond
	})
}

// arrive adds visits at random times.
func (l *live) arrive(from, to time.Duration, perMinute float64, draw func(*visit)) {
	for at := from; ; {
		if at += time.Duration(l.rng.ExpFloat64() / perMinute * float64(time.Minute)); at >= to {
			return
		}
		v := visit{service: "shop", at: at, code: 200}
		draw(&v)
		l.pending = append(l.pending, v)
	}
}

// shareOut gives each visit its version. step is how long a rolling update takes, and a fifth of a canary's time.
func (l *live) shareOut(step time.Duration) {
	for i := range l.pending {
		v, share := &l.pending[i], 1.0
		switch {
		case v.at < 0 || v.service != "shop":
			share = 0
		case l.manner == "rolling":
			share = float64(v.at) / float64(step)
		case l.manner == "canary", l.manner == "promoted canary" && v.at < 5*step:
			share = .25
		case l.manner == "small canary":
			share = .1
		}
		v.version = "1"
		if l.rng.Float64() < share {
			v.version = "2"
		}
	}
}

// change changes the visits of a time.
func (l *live) change(from, to time.Duration, change func(*visit)) {
	for i := range l.pending {
		if v := &l.pending[i]; from <= v.at && v.at < to {
			change(v)
		}
	}
}

func (v *visit) wait(d time.Duration) {
	v.query += d
	v.took += d
}

func (v *visit) failQuery(message string) {
	v.queryFails, v.thrown, v.message = true, "QueryError", message
}

// poll checks version 2 at a time.
func (l *live) poll(at time.Duration) *Answer {
	l.export(at)
	return l.ask(l.q, 60, func(r *Request) { r.End = l.rollout.Add(at) })
}

// failure is poll for a caller that only asks whether the version fails. It returns the reason, or "".
func (l *live) failure(at time.Duration) string {
	l.export(at)
	if a := l.ask(withoutBreakdowns{l.q}, 60, func(r *Request) { r.End = l.rollout.Add(at) }); a.Verdict == Fail {
		return a.Reasons[0].Text
	}
	return ""
}

// withoutBreakdowns lists no traces for the comparison of calls, which is the largest cost of a check. That comparison
// fails only by three more calls in a request, and no visit makes more than one.
type withoutBreakdowns struct{ *querier.Querier }

func (q withoutBreakdowns) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if r.Only != nil && r.Only.Brief {
		return &traceql.SearchAnswer{}, nil
	}
	return q.Querier.SearchTraceQL(ctx, id, r)
}

// export sends the spans that have been exported at a time.
func (l *live) export(at time.Duration) {
	if _, err := l.set.Append(l.exported(at).OTLP(), uint64(l.rollout.Add(at).UnixNano())); err != nil {
		l.Fatal(err)
	}
}

// flush is the first export, into a block. Later polls find its counts in the caches, which release frees.
func (l *live) flush(at time.Duration) (release func()) {
	scope := &runScope{TB: l.T}
	l.q = lab.QuerierOver(scope, querier.DefaultConfig(), l.set, lab.SetOf(l.T, l.exported(at), l.rollout.Add(at)))
	return scope.end
}

// runScope cleans up after one run, because a test has too many to keep them all.
type runScope struct {
	testing.TB
	cleanups []func()
}

func (s *runScope) Cleanup(f func()) { s.cleanups = append(s.cleanups, f) }

func (s *runScope) end() {
	for _, f := range slices.Backward(s.cleanups) {
		f()
	}
}

// exported returns the spans that have been exported at a time, and not before.
func (l *live) exported(at time.Duration) *spans.Batch {
	l.batch = spans.New()
	l.pending = slices.DeleteFunc(l.pending, func(v visit) bool {
		exported := (at + liveBefore - l.delays[v.version]).Truncate(exportEvery) + l.delays[v.version] - liveBefore
		if v.at+v.took > exported {
			return false
		}
		l.send(v)
		return true
	})
	return l.batch
}

func (l *live) send(v visit) {
	l.traces++
	if v.thrown != "" {
		v.code = 500
	}
	request := spans.Span{Trace: spans.TraceID(l.traces), ID: spans.ID(1), Service: v.service, Version: v.version, Name: v.operation, Kind: ptrace.SpanKindServer,
		Start: l.rollout.Add(v.at), Duration: v.took, Status: spans.ErrorIf(v.thrown != ""), Attributes: spans.Attributes{httpStatus: v.code}}
	query := request
	query.ID, query.Parent, query.Name, query.Kind = spans.ID(2), request.ID, "SELECT items", ptrace.SpanKindClient
	query.Duration, query.Status, query.Attributes = v.query, spans.ErrorIf(v.queryFails), spans.Attributes{"db.system": "postgresql", "server.address": "pg"}
	if naming := map[bool]spans.Span{false: request, true: query}[l.isNested]; v.customer != "" {
		naming.Attributes["tenant.id"] = v.customer
	}
	if added := l.batch.Join(request); v.thrown != "" {
		e := added.Events().AppendEmpty()
		e.SetName("exception")
		spans.Put(e.Attributes(), spans.Attributes{"exception.type": v.thrown, "exception.message": v.message})
	}
	if v.query > 0 {
		l.batch.Join(query)
	}
}

// troubles are no fault of a version.
var troubles = map[string]func(l *live, from, to time.Duration){
	"a database fails": func(l *live, from, to time.Duration) {
		share, timeout := oneOf(l.rng, .1, .3, .3, 1), oneOf(l.rng, 0, 0, 5*time.Second)
		l.change(from, to, func(v *visit) {
			if l.rng.Float64() < share {
				v.failQuery("connection refused")
				v.wait(timeout)
			}
		})
	},
	"a database is slow": func(l *live, from, to time.Duration) {
		share, delay := oneOf(l.rng, .3, 1), between(l.rng, 300*time.Millisecond, 3*time.Second)
		l.change(from, to, func(v *visit) {
			if l.rng.Float64() < share {
				v.wait(delay)
			}
		})
	},
	"a scanner": func(l *live, from, to time.Duration) {
		operation, code := oneOf(l.rng, "GET", "GET /a", "GET /b"), oneOf(l.rng, 404, 404, 401, 429)
		l.arrive(from, to, l.perMin*oneOf(l.rng, .2, 1, 3), func(v *visit) {
			v.operation, v.took, v.code = operation, time.Millisecond, code
			v.version = l.versionAt(v.at)
		})
	},
	"one customer fails": func(l *live, from, to time.Duration) {
		customer, share := oneOf(l.rng, "large", "large", "c7"), oneOf(l.rng, .5, 1, 1)
		l.change(from, to, func(v *visit) {
			if v.customer == customer && l.rng.Float64() < share {
				v.thrown, v.message = "TypeError", "no currency"
			}
		})
	},
}

// versionAt returns that of the shop's last visit before a time. Those that were drawn first are in order.
func (l *live) versionAt(at time.Duration) string {
	next := slices.IndexFunc(l.pending, func(v visit) bool { return v.at > at || v.service != "shop" })
	return l.pending[max(next-1, 0)].version
}

// The trouble begins before the rollout, with it or after it. The check is asked every 4 seconds after the start of the
// trouble, its end and the end of the warm-up, and every 20 seconds in between.
func TestIdenticalVersionsThroughTroubles(t *testing.T) {
	seed, runs := testseed.New(t), effort.Rounds(t, 1, 5, 500)
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // the heap is small, and the polls make much garbage
	failed := 0
	for name, trouble := range troubles {
		t.Run(name, func(t *testing.T) {
			got := tally(t, runs, func(run int) Verdict {
				rng := randomOf(seed, name, run)
				from := between(rng, -2*time.Minute, 15*time.Minute)
				to := max(from, time.Minute) + between(rng, time.Minute, 4*time.Minute)
				l := newLive(t, rng, to+4*time.Minute)
				trouble(l, from, to)
				warm := l.rollout.Truncate(time.Minute).Add(2 * time.Minute).Sub(l.rollout)
				defer l.flush(max(from, warm))()
				for at := max(from, warm); at < to+time.Minute; at += 4 * time.Second {
					isDue := func(event time.Duration) bool { return event <= at && at < event+40*time.Second }
					if !isDue(from) && !isDue(to) && !isDue(warm) {
						at += 16 * time.Second
					}
					if why := l.failure(at); why != "" {
						t.Logf("run %d, %s, from %v to %v, at %v: %s", run, l.manner, from, to, at, why)
						return Fail
					}
				}
				return l.poll(to + 4*time.Minute).Verdict
			})
			failed += got[Fail]
		})
	}
	// Few runs cannot show 1 %, so they may have one failure.
	if all := runs * len(troubles); failed >= max(all/100, 2) {
		t.Errorf("%d of %d identical versions fail", failed, all)
	}
}

// defects change the visits of a bad version.
var defects = map[string]func(*rand.Rand, *visit){
	"own errors": func(rng *rand.Rand, v *visit) {
		if rng.Float64() < .06 {
			v.thrown = "ErrorA"
		}
	},
	"a bad query": func(rng *rand.Rand, v *visit) {
		if rng.Float64() < .06 {
			v.failQuery("no such column")
		}
	},
	"a slow query":  func(_ *rand.Rand, v *visit) { v.wait(3 * v.took / 2) },
	"slow work":     func(_ *rand.Rand, v *visit) { v.took = 5 * v.took / 2 },
	"a leak":        func(_ *rand.Rand, v *visit) { v.took += time.Duration(float64(v.took) * v.at.Minutes() / 4) },
	"a slower pool": func(_ *rand.Rand, v *visit) { v.wait(time.Duration(float64(v.took) * v.at.Minutes() / 4)) },
	"ever more errors": func(rng *rand.Rand, v *visit) {
		if rng.Float64() < v.at.Minutes()/60 {
			v.thrown = "ErrorA"
		}
	},
	"errors after three minutes": func(rng *rand.Rand, v *visit) {
		if v.at > 3*time.Minute && rng.Float64() < .15 {
			v.thrown = "ErrorA"
		}
	},
	"a broken route": func(_ *rand.Rand, v *visit) {
		if v.operation == "GET /b" {
			v.code = 404
		}
	},
}

// Half of the bad versions also meet a trouble that is not theirs. They are checked every two minutes.
func TestBadVersionsThroughTroubles(t *testing.T) {
	const until = 20 * time.Minute
	seed, runs := testseed.New(t), effort.Rounds(t, 2, 10, 200)
	defer debug.SetGCPercent(debug.SetGCPercent(800))
	for name, defect := range defects {
		t.Run(name, func(t *testing.T) {
			got := tally(t, runs, func(run int) Verdict {
				rng := randomOf(seed, name, run)
				l := newLive(t, rng, until)
				l.change(0, until, func(v *visit) {
					if v.version == "2" {
						defect(rng, v)
					}
				})
				if from := between(rng, -8*time.Minute, 8*time.Minute); run%2 == 1 {
					troubles[oneOf(rng, "a database fails", "a database is slow", "a scanner", "one customer fails")](l, from, from+2*time.Minute)
				}
				for at := 4 * time.Minute; at <= until; at += 2 * time.Minute {
					if l.failure(at) != "" {
						return Fail
					}
				}
				a := l.poll(until)
				t.Logf("run %d, %s: %s", run, l.manner, a.Reasons[0].Text)
				return a.Verdict
			})
			if got[Fail] < runs-1-runs/10 {
				t.Errorf("only %d of %d bad versions fail", got[Fail], runs)
			}
		})
	}
}
