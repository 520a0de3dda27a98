package system

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// ageOfBlocks is how old the oracle makes the blocks. Rules keep traces for a day or a month, and the default
// retention is two weeks.
const ageOfBlocks = 3 * 24 * time.Hour

type randomRule struct {
	query   *traceql.Query
	percent int
	keeps   bool // its retention is above ageOfBlocks
}

// thinningSet is a data set with random retention rules and archived traces.
type thinningSet struct {
	*deletingSet
	rules    []randomRule
	archived map[trace.ID]bool
	thinned  map[trace.ID]bool
}

func newThinningSet(t *testing.T, name string, rng *rand.Rand) (s *thinningSet, rules string) {
	s = &thinningSet{deletingSet: newDeletingSet(t, name, rng), archived: map[trace.ID]bool{}, thinned: map[trace.ID]bool{}}
	s.pushed = len(s.pushes)
	defer func() { s.pushed = 0 }()
	for range 1 + rng.IntN(2) {
		if q := s.dividingQuery(t); len(s.rules) == 0 || s.rules[0].query.String() != q.String() { // a rule that never applies is refused
			s.rules = append(s.rules, randomRule{q, []int{100, 100, 50}[rng.IntN(3)], rng.IntN(4) > 0})
		}
	}
	all, _ := traceql.Parse("{}")
	s.rules = append(s.rules, randomRule{all, 25, true}, randomRule{all, 100, false})
	rules = fmt.Sprintf("  %s:\n", name)
	for _, r := range s.rules {
		rules += fmt.Sprintf("    - {query: %q, share: %d%%, retention: %s}\n", r.query, r.percent, map[bool]string{false: "1d", true: "30d"}[r.keeps])
	}
	s.history = append(s.history, rules)
	return s, rules
}

// thin applies the rules to the truth: for each percent of the traces, the first rule that includes it decides.
func (s *thinningSet) thin(t *testing.T) {
	matches := make([][]trace.ID, len(s.rules))
	for n, r := range s.rules {
		matches[n] = s.matching(t, r.query)
	}
	for _, id := range s.allTraces(t) {
		share := uint32(0)
		for percent := range 100 {
			for n, r := range s.rules {
				if percent < r.percent && slices.Contains(matches[n], id) {
					if r.keeps {
						share += retention.All / 100
					}
					break
				}
			}
		}
		s.thinned[id] = retention.Position(&id) >= share
	}
}

func (s *thinningSet) setArchived(t *testing.T, pair [2]*system, id trace.ID, archived bool) {
	s.archived[id], s.history = archived, append(s.history, fmt.Sprint("archived ", id, " ", archived))
	method := map[bool]string{true: http.MethodPut, false: http.MethodDelete}[archived]
	for _, sys := range pair {
		ui := harness.API{Address: strings.TrimPrefix(sys.jaeger[0], "http://"), Tenant: s.tenant}
		if err := ui.Call(method, "/api/clew/archive/"+id.String(), nil, nil); err != nil {
			t.Errorf("%s: %v", sys.name, err)
		}
	}
}

// isStored reports whether a trace that was not deleted is in a block or in the archive.
func (s *thinningSet) isStored(id trace.ID) bool { return !s.thinned[id] || s.archived[id] }

// differences compares lookups with the traces that should be stored, and what rollups answer with counted.
func (s *thinningSet) differences(t *testing.T, pair [2]*system, counted [][]byte) error {
	stored := newTruth(t, editSpans(t, s.remaining(t), func(span ptrace.Span) bool { return !s.isStored(trace.ID(span.TraceID())) }))
	want := map[*question]*truth{}
	for id := range s.thinned {
		want[&question{path: "/api/v2/traces/" + id.String()}] = stored
	}
	hour, all := time.Unix(0, int64(traceqltest.Now)).Truncate(time.Hour), newTruth(t, counted)
	want[&question{path: "/api/dependencies", jaeger: true, v: url.Values{"endTs": {strconv.FormatInt(hour.Add(2*time.Hour).UnixMilli(), 10)}, "lookback": {"14400000"}, "links": {"graph"}}}] = all
	for _, q := range []string{"{} | count_over_time() by (resource.service.name, kind)", "{} | histogram_over_time(duration)"} {
		want[&question{path: "/api/metrics/query_range", v: url.Values{"q": {q}, "step": {"1h"}, "exemplars": {"0"},
			"start": {strconv.FormatInt(hour.Add(-2*time.Hour).Unix(), 10)}, "end": {strconv.FormatInt(hour.Add(2*time.Hour).Unix(), 10)}}}] = all
	}
	for q, o := range want {
		truth, err := o.answer(q, s.tenant)
		if err != nil {
			return err
		}
		for _, sys := range pair {
			if got := s.ask(t, sys, q); !got.same(truth) {
				return fmt.Errorf("%s, %s, %v:\ngot  %v\nwant %v\n%q", sys.name, s.tenant, q, got, truth, s.history)
			}
		}
	}
	return nil
}

// backdate is a manifest.Op that makes all blocks older.
type backdate struct{ before int64 }

func (b backdate) Apply(s *manifest.State) (*manifest.State, error) {
	if !slices.ContainsFunc(s.Blocks, func(e *manifest.Entry) bool { return e.Committed > b.before }) {
		return s, nil
	}
	next := *s
	next.Blocks = nil
	for _, e := range s.Blocks {
		older := *e
		older.Committed = min(e.Committed, b.before)
		next.Blocks = append(next.Blocks, &older)
	}
	return &next, nil
}

// age makes the blocks of some tenants old while no compactor runs.
func (in *installations) age(t *testing.T, sets []*thinningSet) {
	for _, name := range []string{"alone", "compactor"} {
		in.nodes[name].Stop(t, syscall.SIGTERM)
	}
	disk, err := local.Open(vfs.OS{}, filepath.Join(in.root, "alone", "store"))
	if err != nil {
		t.Fatal(err)
	}
	for _, store := range []backend.Store{disk, in.bucket} {
		manifests, err := manifest.Open(store, manifest.Options{Cluster: "test"})
		for i := 0; i < len(sets) && err == nil; i++ {
			_, err = manifests.Commit(t.Context(), tenant.ID(sets[i].tenant), backdate{time.Now().Add(-ageOfBlocks).UnixNano()})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	disk.Close()
	for _, name := range []string{"alone", "compactor"} {
		in.start(t, name).AwaitReady(t)
	}
	in.locate()
}

// TestClusterRetentionOracle applies random retention rules, archives and deletions to traces that lie in several
// blocks, in one process and in a cluster. Each trace must be whole or gone, as brute force says, in answers and
// in the bytes of all files and objects. What rollups answer must not change when traces are thinned.
func TestClusterRetentionOracle(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	seed, rounds := testseed.New(t), deletionRounds(t)
	alignOracleClock()
	for first := uint64(0); first < rounds; first += setsAtOnce {
		t.Run(fmt.Sprint(first), func(t *testing.T) {
			var sets []*thinningSet
			rules, file := "tenants:\n", filepath.Join(t.TempDir(), "rules.yaml")
			for round := first; round < min(first+setsAtOnce, rounds); round++ {
				s, own := newThinningSet(t, fmt.Sprint("set-", round), rand.New(rand.NewPCG(seed, round)))
				sets, rules = append(sets, s), rules+own
			}
			if err := os.WriteFile(file, []byte(rules), 0o600); err != nil {
				t.Fatal(err)
			}
			thinAndCompare(t, startInstallations(t, "compactor.retention_rules_file="+file, "compactor.retention_rules_delay=0s"), sets)
		})
	}
}

func thinAndCompare(t *testing.T, in *installations, sets []*thinningSet) {
	each := func(do func(*thinningSet)) { forEachSet(t, sets, do) }
	each(func(s *thinningSet) { s.push(t, in.pair, (len(s.pushes)+1)/2) })
	flush(t, in.pair[:]...)
	each(func(s *thinningSet) { s.push(t, in.pair, len(s.pushes)-s.pushed+1) })
	flush(t, in.pair[:]...)
	counted := map[*thinningSet][][]byte{}
	each(func(s *thinningSet) {
		for _, id := range s.allTraces(t) {
			if s.rng.IntN(2) == 0 {
				s.setArchived(t, in.pair, id, true)
			}
		}
		s.deleteSomething(t, in.pair)
		s.check(t, in.pair, "archived") // an archived trace counts once, and a deletion wins
		s.thin(t)
	})
	for _, s := range sets {
		counted[s] = s.remaining(t)
	}
	settle := func(what string) {
		testwait.NoError(t, what, func() error {
			for _, s := range sets {
				if err := s.differences(t, in.pair, counted[s]); err != nil {
					time.Sleep(time.Second)
					return err
				}
			}
			return nil
		})
	}
	in.age(t, sets)
	settle("the rules are applied")

	// Of the traces that only the archive has, release some and delete the others. Rollups still count them.
	each(func(s *thinningSet) {
		for _, id := range s.allTraces(t) {
			switch {
			case !s.thinned[id] || !s.archived[id]:
			case s.rng.IntN(2) == 0:
				s.setArchived(t, in.pair, id, false)
			default:
				s.submit(t, in.pair, map[string]any{"query": fmt.Sprintf("{ span.marker = %q }", s.marker("marker", id))}, []trace.ID{id}, "")
			}
		}
	})
	settle("released and deleted traces are gone")
	var plain []*deletingSet
	for _, s := range sets {
		plain, s.expired = append(plain, s.deletingSet), s.thinned
	}
	in.awaitPurged(t, plain)
}
