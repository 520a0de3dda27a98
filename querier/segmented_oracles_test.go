package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// oracleRounds is effort.Rounds for an oracle that TestOraclesWithSegments runs again, with fewer rounds.
func oracleRounds(t *testing.T, quick, full, soak int) int {
	if segmentEvery > 0 {
		return effort.Rounds(t, 1, 1, 100)
	}
	return effort.Rounds(t, quick, full, soak)
}

// TestOraclesWithSegments runs the other oracles for a tenant with a segmented trace index. It lacks the newest
// blocks, and scopes are so small that queries need several. The soak tier runs other sizes too.
func TestOraclesWithSegments(t *testing.T) {
	all := []struct{ every, fragments int }{{3, 4}, {1, 1}, {1, 1 << 20}, {2, 1 << 20}, {7, 16}}
	soak := effort.AtLeast(t, effort.Soak)
	if !soak {
		all = all[:1]
	}
	for _, s := range all {
		t.Run(fmt.Sprintf("every %d, %d fragments", s.every, s.fragments), func(t *testing.T) {
			useSegments(t, uint64(s.every), s.fragments)
			t.Run("failing block", TestBlockFailsInOneShard)
			t.Run("tenants", TestManyTenants)
			t.Run("TraceQL", func(t *testing.T) {
				effort.Require(t, effort.Full)
				TestTraceQLOracle(t)
			})
			t.Run("sharded", func(t *testing.T) {
				effort.Require(t, effort.Full)
				TestShardedOracle(t)
			})
			if !soak { // these check that their rounds have met enough cases
				return
			}
			t.Run("rollups", TestRollupsOracle)
			t.Run("combined", TestCombinedOracle)
			t.Run("other live spans", TestShardsSeeOtherLiveSpans)
			t.Run("failing blocks", TestRollupsOfFailingBlocks)
			t.Run("pauses", TestPauses)
			if s.every == 1 && s.fragments > 1 { // otherwise owners outside a range may be computed again
				t.Run("stored", TestStoredCorrectionsOracle)
			}
		})
	}
}

// withIndex is blocks with another segmented index, or with an empty store and so with none.
type withIndex struct {
	*memoryBlocks
	store backend.Store
}

func (b withIndex) Store() backend.Store { return b.store }

// frozen returns the blocks with the segmented index as it is now.
func (s *memoryBlocks) frozen(t *testing.T) withIndex {
	to := new(backendtest.Memory)
	err := s.Store().List(t.Context(), "", func(o backend.Object) error {
		data, _, err := s.Store().Read(t.Context(), o.Key, "")
		if err != nil {
			return err
		}
		return to.Put(t.Context(), o.Key, data)
	})
	if err != nil {
		t.Fatal(err)
	}
	return withIndex{s, to}
}

// setIn returns live columns with spans that have arrived at the end of an hour.
func setIn(t *testing.T, hour int, spans ...[]byte) *columns.Set {
	set := columns.New("set", columns.DefaultOptions())
	if _, err := set.Append(slices.Concat(spans...), base+uint64(hour+1)*uint64(time.Hour)); err != nil {
		t.Fatal(err)
	}
	return set
}

// pausingCalls returns, for each of some hours, the spans that arrive in it. They are chains of calls that pause
// for up to hours, and spans with links. Some arrive twice. If late is set some arrive hours late, which stretches
// the time ranges of their blocks.
func pausingCalls(t *testing.T, rng *rand.Rand, hours, traces int, late bool) [][][]byte {
	arrive := make([][][]byte, hours)
	send := func(span []byte, at time.Duration) {
		for range pick(rng, 1, 1, 1, 1, 2) {
			hour := int(at / time.Hour)
			if late && rng.IntN(20) == 0 {
				hour = min(hour+1+rng.IntN(hours), hours-1)
			}
			arrive[hour] = append(arrive[hour], span)
		}
	}
	end := time.Duration(hours) * time.Hour
	for n := range traces {
		at, id := time.Duration(rng.Int64N(int64(end))), [16]byte{0: byte(rng.Uint32()), 15: byte(n + 1)}
		for k := 0; k < 6 && at < end; k++ {
			s := &oSpan{trace: id, id: [8]byte{byte(k + 1)}, parent: [8]byte{byte(k)}, service: pick(rng, "a", "b", "c"), name: pick(rng, "get", "put"),
				kind: int(ptrace.SpanKindServer), start: base + uint64(at), end: base + uint64(at+pick(rng, time.Second, time.Second, 2*time.Hour))}
			if k%2 == 0 {
				s.kind, s.attrs = int(ptrace.SpanKindClient), []oAttr{{"peer.service", "outside"}}
			}
			send(encode(t, []*oSpan{s}), at)
			at += time.Duration(rng.Int64N(int64(pick(rng, time.Second, 20*time.Minute, 20*time.Minute, end/2))))
		}
	}
	for n := range 2 * hours {
		at := time.Duration(n)*30*time.Minute + time.Duration(rng.IntN(1800))*time.Second
		send(linkingSpan(t, pick(rng, "a", "b"), byte(n+2), uint64(at/time.Second), byte(n+1), byte(max(n, 1))), at)
	}
	return arrive
}

// TestScopesOracle asks about short ranges of traces that pause for hours, so that most of their fragments are
// outside of what a query scans. The shards of a query have different versions of the index.
func TestScopesOracle(t *testing.T) {
	const hours = 10
	seed := testseed.New(t)
	rounds := effort.Rounds(t, 1, 4, 100)
	for round := range rounds {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			useSegments(t, pick[uint64](rng, 1, 4, 9), pick(rng, 1, 8, 1<<20, 1<<20))
			traces, answered := 12*hours, false
			switch round % 4 {
			case 0: // the stored corrections of later blocks can be used
				useSegments(t, 1, 1<<20)
			case 1: // the live spans matter, although a query about earlier hours does not scan them
				answered = true
			case 2: // only links lead to other blocks
				useSegments(t, 1, 1<<20)
				traces = 0
			}
			f := newFleet(t, rng)
			var early withIndex
			arrive := pausingCalls(t, rng, hours, traces, round%4 == 3)
			for hour, spans := range arrive {
				var halves [2][][]byte
				for _, span := range spans {
					n := rng.IntN(2)
					halves[n] = append(halves[n], span)
				}
				for n, half := range halves {
					if hour == hours-1 {
						f.inLive[n], f.live.sets[n] = half, setIn(t, hour, half...)
					} else if len(half) > 0 {
						f.inBlock[f.blocks.writeGroups(t, rng, setIn(t, hour, half...), 0, 0)] = half
					}
				}
				if hour == hours/2 {
					early = f.blocks.frozen(t)
				}
			}
			if answered {
				for n, tr := range f.traces(nil) {
					f.inLive[n%2] = append(f.inLive[n%2], lateServers(t, tr.ID, (hours-1)*time.Hour))
				}
				f.live.sets = sets{setIn(t, hours-1, f.inLive[0]...), setIn(t, hours-1, f.inLive[1]...)}
			}
			if round%4 == 0 || rng.IntN(2) == 0 {
				f.note()
			}
			var workers []dispatch.Worker
			for n, blocks := range []querier.Blocks{f.blocks, early, f.blocks} {
				workers = append(workers, workerOf(t, n, querier.New(shardedConfig(), f.live, blocks, querier.Options{}), nil))
			}
			all, sharded, plain := f.traces(nil), shardedOver(1, workers...), newQuerier(f.live, withIndex{f.blocks, new(backendtest.Memory)})
			for range 6 {
				req := allMinutes(rollups.Edges)
				req.From += rollups.Minute(rng.IntN(60 * hours))
				req.To = req.From + pick[rollups.Minute](rng, 10, 60, 60, 240)
				query := &traceql.MetricsRequest{Query: parse(t, pick(rng, wholeTracePanels...)), Start: req.Within().Start, End: req.Within().End, Step: 600e9}
				want := seriesOf(t, plain, query)
				for n, q := range []anyQuerier{f.querier, newQuerier(f.live, early), sharded} {
					got, err := q.Rollups(t.Context(), tenant.Single, req)
					if err != nil || !got.Completeness.Complete() {
						t.Fatalf("querier %d: %v, %+v", n, err, got)
					}
					if how := f.differs(t.Context(), req, got, all); how != "" {
						t.Fatalf("querier %d: %s", n, how)
					}
					if got := seriesOf(t, q, query); got != want {
						t.Fatalf("querier %d: %s:\n%s\nwant\n%s", n, query.Query, got, want)
					}
				}
			}
			if n := sumOf(t, sharded.metrics, "clew_frontend_unsharded_queries_total", ""); n > 0 {
				t.Errorf("%v queries were not sharded", n)
			}
		})
	}
}

// lateServers returns a server span for each client that a trace of pausingCalls may have.
func lateServers(t *testing.T, id [16]byte, at time.Duration) []byte {
	var spans []*oSpan
	for k := byte(1); k < 6; k += 2 {
		spans = append(spans, &oSpan{trace: id, id: [8]byte{k, 1}, parent: [8]byte{k}, service: "late", kind: int(ptrace.SpanKindServer), start: base + uint64(at), end: base + uint64(at) + 1})
	}
	return encode(t, spans)
}

// seriesOf prints a complete answer.
func seriesOf(t *testing.T, q anyQuerier, req *traceql.MetricsRequest) (text string) {
	t.Helper()
	a, err := q.QueryMetrics(t.Context(), tenant.Single, req)
	if err != nil || !a.Complete() {
		t.Fatalf("%s: %v, %+v", req.Query, err, a)
	}
	for _, s := range a.Series {
		text += fmt.Sprint(s.Labels)
		for _, p := range s.Points {
			text += fmt.Sprintf(" %.9g", p.Value)
		}
		text += "\n"
	}
	return text
}
