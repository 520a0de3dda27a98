package system

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// installations is one process on a local disk, and a cluster on a real S3 server whose roles run apart.
type installations struct {
	pair   [2]*system
	bucket backend.Store
	root   string // holds all data directories
	args   map[string][]string
	nodes  map[string]*harness.Process
}

var replicas = []string{"a", "b", "c"}

func startInstallations(t *testing.T, settings ...string) *installations {
	var flags []string
	for _, s := range append(settings, "multitenancy=true", "self_tracing.enabled=false", "deletion.enabled=true", "compactor.interval=1s", "frontend.query_timeout=10s",
		"compactor.grace=10s", "storage.cluster_id=test",
		"ingester.block.max_idle=1h", "ingester.block.max_age=1h") {
		flags = append(flags, "--set", s)
	}
	server := s3test.Start(t)
	bucket, err := s3.Open(server.Config(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { bucket.Close() })
	in := &installations{bucket: bucket, root: t.TempDir(), args: map[string][]string{"alone": flags}, nodes: map[string]*harness.Process{}}
	in.start(t, "alone")
	var join []string
	for _, node := range [][2]string{{"reader", "frontend,querier,distributor"}, {"compactor", "compactor"}, {"a", "ingester"}, {"b", "ingester"}, {"c", "ingester"}} {
		name := node[0]
		in.args[name] = slices.Concat(flags, harness.OnS3(server), []string{"--target", node[1], "--set", "ring.enabled=true", "--set", "ring.port=0",
			"--set", "ring.name=" + name, "--set", "ring.zone=" + name, "--set", fmt.Sprintf("ring.join=[%s]", strings.Join(join, ","))})
		address, _ := in.start(t, name).RingOf(t)
		join = append(join, address)
	}
	for _, p := range in.nodes {
		p.AwaitReady(t)
	}
	in.locate()
	return in
}

func (in *installations) start(t *testing.T, name string) *harness.Process {
	bin, err := harness.ClewToCrash() // it accepts a short grace period, and trusts the store's clock sooner
	if err == nil {
		in.nodes[name], err = harness.Launch(t, bin, nil, in.root+"/"+name, in.args[name]...)
	}
	if err != nil {
		t.Fatal(err)
	}
	return in.nodes[name]
}

// locate sets pair to the addresses of the running processes.
func (in *installations) locate() {
	at := func(front string, ingesters ...string) *system {
		p := in.nodes[front]
		s := &system{name: front, otlp: []string{"http://" + p.OTLPHTTP}, tempo: []string{"http://" + p.Tempo}, jaeger: []string{"http://" + p.Jaeger}}
		for _, name := range ingesters {
			s.ingesters = append(s.ingesters, "http://"+in.nodes[name].Tempo)
		}
		return s
	}
	in.pair = [2]*system{at("alone", "alone"), at("reader", replicas...)}
}

func (s *system) api(tenant string) harness.API {
	return harness.API{Address: strings.TrimPrefix(s.tempo[0], "http://"), Tenant: tenant}
}

// deletingSet is a data set from which random data is deleted. The truth is what remains of its pushes.
type deletingSet struct {
	*dataSet
	gone     map[trace.ID]bool
	redacted map[trace.ID][]string // keys of span attributes
	expired  map[trace.ID]bool     // retention may have removed them
	receipts [2][]string
	history  []string
}

// newDeletingSet gives each span two attributes whose values identify its trace.
func newDeletingSet(t *testing.T, tenant string, rng *rand.Rand) *deletingSet {
	spans := traceqltest.RandomSet(rng)
	s := &deletingSet{dataSet: &dataSet{tenant: tenant, rng: rng, spans: spans, questions: randomQuestions(rng)}, gone: map[trace.ID]bool{}, redacted: map[trace.ID][]string{}}
	s.pushes = editSpans(t, spans.OTLP(), func(span ptrace.Span) (remove bool) {
		for _, key := range []string{"marker", "password"} {
			span.Attributes().PutStr(key, s.marker(key, trace.ID(span.TraceID())))
		}
		return false
	})
	return s
}

func (s *deletingSet) marker(key string, id trace.ID) string {
	return fmt.Sprintf("<%s of %s in %s>", key, id, s.tenant)
}

// editSpans returns pushes with changed or fewer spans.
func editSpans(t *testing.T, pushes [][]byte, edit func(ptrace.Span) (remove bool)) (out [][]byte) {
	for _, push := range pushes {
		data, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(push)
		if err == nil {
			for _, rs := range data.ResourceSpans().All() {
				for _, ss := range rs.ScopeSpans().All() {
					ss.Spans().RemoveIf(edit)
				}
			}
			push, err = new(ptrace.ProtoMarshaler).MarshalTraces(data)
		}
		if err != nil {
			t.Error(err)
		}
		out = append(out, push)
	}
	return out
}

// remaining returns what should be stored.
func (s *deletingSet) remaining(t *testing.T) [][]byte {
	return editSpans(t, s.pushes[:s.pushed], func(span ptrace.Span) bool {
		id := trace.ID(span.TraceID())
		span.Attributes().RemoveIf(func(key string, _ pcommon.Value) bool { return slices.Contains(s.redacted[id], key) })
		return s.gone[id]
	})
}

// matching returns the remaining traces that match a query.
func (s *deletingSet) matching(t *testing.T, q *traceql.Query) (ids []trace.ID) {
	for _, m := range newTruth(t, s.remaining(t)).data.Search(&traceql.SearchRequest{Query: q, Limit: 1000}).Traces {
		ids = append(ids, m.ID)
	}
	return ids
}

func (s *deletingSet) allTraces(t *testing.T) []trace.ID {
	all, _ := traceql.Parse("{}")
	return s.matching(t, all)
}

// dividingQuery returns a random query, if possible one that matches some traces but not all.
func (s *deletingSet) dividingQuery(t *testing.T) *traceql.Query {
	o, traces := newTruth(t, s.remaining(t)), len(s.allTraces(t))
	for range 100 {
		q := traceqltest.RandomSearch(s.rng).Query
		if len(q.Hints) > 0 || q.Pipeline.Order() != nil { // deletions and rules refuse these
			continue
		}
		if n := len(o.data.Search(&traceql.SearchRequest{Query: q, Limit: 1000}).Traces); n > 0 && n < traces {
			return q
		}
	}
	q, _ := traceql.Parse("{ status = error }")
	return q
}

// deleteSomething deletes random traces or redacts an attribute of them, in both systems and in the truth.
func (s *deletingSet) deleteSomething(t *testing.T, pair [2]*system) {
	ids, request := s.allTraces(t), map[string]any{}
	switch n := s.rng.IntN(10); {
	case n == 0:
		request["all"] = true
	case n < 5:
		q := s.dividingQuery(t)
		request["query"], ids = q.String(), s.matching(t, q)
	default:
		s.rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
		ids = append(ids[:min(len(ids), 1)], trace.ID{0: byte(s.rng.IntN(3)), 15: byte(1 + s.rng.IntN(8))}) // the last may come later, or never
		var list []string
		for _, id := range ids {
			list = append(list, id.String())
		}
		request["traceIds"] = list
	}
	key := []string{"", "", "password", "a"}[s.rng.IntN(4)]
	if request["all"] != nil {
		key = ""
	} else if key != "" {
		request["attribute"] = "span." + key
	}
	s.submit(t, pair, request, ids, key)
}

// submit sends a request that deletes some traces, or redacts their attribute key.
func (s *deletingSet) submit(t *testing.T, pair [2]*system, request map[string]any, ids []trace.ID, key string) {
	for _, id := range ids {
		if key == "" {
			s.gone[id] = true
		} else {
			s.redacted[id] = append(s.redacted[id], key)
		}
	}
	s.history = append(s.history, fmt.Sprintf("after %d pushes: %v selects %v", s.pushed, request, ids))
	for i, sys := range pair {
		r, err := sys.api(s.tenant).Submit(maps.Clone(request))
		if err != nil {
			t.Errorf("%s: %v: %v", sys.name, request, err)
		}
		s.receipts[i] = append(s.receipts[i], r.ID)
	}
}

func (s *deletingSet) check(t *testing.T, pair [2]*system, where string) {
	view := *s.dataSet
	view.pushes = s.remaining(t)
	view.check(t, pair, fmt.Sprintf("%s, %q", where, s.history))
	s.asked, s.found = view.asked, view.found
}

// misplaced returns an error if a marker of deleted data is in any file, or one of the remaining data is in none.
func (s *deletingSet) misplaced(t *testing.T, files harness.Files) error {
	remains := s.allTraces(t)
	for _, id := range slices.Concat(remains, slices.Collect(maps.Keys(s.gone))) {
		for _, key := range []string{"marker", "password"} {
			marker := s.marker(key, id)
			names, deleted := files.With(marker), s.gone[id] || slices.Contains(s.redacted[id], key)
			if deleted && len(names) > 0 || !deleted && !s.expired[id] && len(names) == 0 {
				return fmt.Errorf("%s is in %v after %q", marker, names, s.history)
			}
		}
	}
	return nil
}

func forEachSet[S any](t *testing.T, sets []S, do func(S)) {
	var all sync.WaitGroup
	for _, s := range sets {
		all.Go(func() { do(s) })
	}
	if all.Wait(); t.Failed() {
		t.FailNow()
	}
}

const setsAtOnce = 12

// deletionRounds returns the number of data sets. Each has its own tenant.
func deletionRounds(t *testing.T) uint64 { return effort.Rounds[uint64](t, 2, 2, 120) }

// TestDeletionOracle deletes random data while it is live, in blocks and still arriving, and compares the
// answers of one process and of a cluster with brute force. At the end, no file or object may hold deleted data.
// One replica is down for the last deletion, and must keep its receipt open.
func TestDeletionOracle(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	seed, rounds := testseed.New(t), deletionRounds(t)
	alignOracleClock()
	in := startInstallations(t)
	for first := uint64(0); first < rounds; first += setsAtOnce {
		var sets []*deletingSet
		for round := first; round < min(first+setsAtOnce, rounds); round++ {
			sets = append(sets, newDeletingSet(t, fmt.Sprint("set-", round), rand.New(rand.NewPCG(seed, round))))
		}
		each := func(do func(*deletingSet)) { forEachSet(t, sets, do) }
		each(func(s *deletingSet) {
			s.push(t, in.pair, (len(s.pushes)+1)/2)
			s.deleteSomething(t, in.pair)
			s.check(t, in.pair, "live")
		})
		flush(t, in.pair[:]...)
		each(func(s *deletingSet) {
			s.push(t, in.pair, len(s.pushes)-s.pushed+1) // late spans, and a duplicate
			s.deleteSomething(t, in.pair)
			s.check(t, in.pair, "live and in blocks")
		})

		in.nodes["c"].Stop(t, syscall.SIGKILL)
		each(func(s *deletingSet) {
			s.deleteSomething(t, in.pair)
			r, err := in.pair[1].api(s.tenant).Await(s.receipts[1][2], func(r harness.Receipt) bool {
				return r.State == "finished" || strings.Contains(fmt.Sprint(r.WaitingFor), "c is dead")
			})
			if err != nil || r.State == "finished" {
				t.Errorf("while a replica is down, the receipt is %+v: %v", r, err)
			}
		})
		in.start(t, "c").AwaitReady(t)
		in.locate()
		in.awaitPurged(t, sets)
		each(func(s *deletingSet) { s.check(t, in.pair, "purged") })
	}
}

// awaitPurged waits for all receipts, and then for the files and objects to hold the right markers.
func (in *installations) awaitPurged(t *testing.T, sets []*deletingSet) {
	for _, s := range sets {
		for i, sys := range in.pair {
			for _, id := range s.receipts[i] {
				sys.api(s.tenant).AwaitFinished(t, id)
			}
		}
	}
	testwait.NoError(t, "only the remaining data is stored", func() error { // a round for late spans may still run
		files := harness.ReadFiles(t, in.bucket, in.root)
		for _, s := range sets {
			if err := s.misplaced(t, files); err != nil {
				time.Sleep(2 * time.Second)
				return err
			}
		}
		return nil
	})
}
