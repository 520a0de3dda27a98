package system

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestClusterOracle sends random spans to a cluster and to a single process, and runs the same queries on
// both: while the spans are live, when some are in blocks, when all are, and after compaction. Except for
// timings and counters, the responses must be identical, and must match a brute-force evaluator.
//
// Each round is a data set with its own tenant. This is the only cluster of the quick tier.
func TestClusterOracle(t *testing.T) {
	t.Parallel()
	seed, rounds := testseed.New(t), effort.Rounds(t, uint64(4), 4, 300)
	alignOracleClock()
	settings := []string{"multitenancy=true", "self_tracing.enabled=false", "compactor.interval=1s", "ingester.block.max_idle=1h", "ingester.block.max_age=1h"}
	var flags, toUp []string
	for _, s := range settings {
		flags, toUp = append(flags, "--set", s), append(toUp, "-set", s)
	}
	p := harness.Start(t, t.TempDir(), flags...)
	c := up(t, "127.77.1.2", append(toUp, "-set", "frontend.queriers.shard_spans=1")...) // even the smallest queries count as large
	at := func(ports ...string) (urls []string) {
		for _, port := range ports {
			urls = append(urls, "http://"+c.host+":"+port)
		}
		return urls
	}
	pair := [2]*system{
		{name: "one process", otlp: []string{"http://" + p.OTLPHTTP}, tempo: []string{"http://" + p.Tempo}, jaeger: []string{"http://" + p.Jaeger}, ingesters: []string{"http://" + p.Tempo}, compactors: []string{"http://" + p.Tempo}},
		{name: "the cluster", otlp: at("4318", "4328"), tempo: at("3200", "3201"), jaeger: at("16686", "16696"), ingesters: at("3210", "3211", "3212"), compactors: at("3240", "3241")},
	}
	asked, found, began := 0, 0, time.Now()
	const together = 16
	for first := uint64(0); first < rounds; first += together {
		var sets []*dataSet
		for round := first; round < min(first+together, rounds); round++ {
			rng := rand.New(rand.NewPCG(seed, round))
			spans := traceqltest.RandomSet(rng)
			sets = append(sets, &dataSet{tenant: fmt.Sprint("set-", round), rng: rng, spans: spans, pushes: spans.OTLP(), questions: randomQuestions(rng)})
		}
		compareSystems(t, pair, sets)
		for _, s := range sets {
			asked, found = asked+s.asked, found+s.found
		}
	}
	t.Logf("%d sets of spans, %d answers of each compared in %s, %d of them with something found", rounds, asked, time.Since(began).Round(time.Second), found)
	if found == 0 {
		t.Error("no question finds anything")
	}
}

// alignOracleClock makes the random spans recent, with the same alignment to metrics steps in every run.
var alignOracleClock = sync.OnceFunc(func() {
	traceqltest.Now = uint64(time.Now().Add(-10*time.Minute).Truncate(time.Minute).UnixNano()) + 5e9
})

// system is a process or a cluster, given by the address of each API.
type system struct {
	name                                       string
	otlp, tempo, jaeger, ingesters, compactors []string
}

// dataSet is the spans of a tenant.
type dataSet struct {
	tenant    string
	rng       *rand.Rand
	spans     traceqltest.Set
	pushes    [][]byte
	pushed    int
	questions []question
	asked     int // pages compared
	found     int // those that say something of the spans
}

// compareSystems moves the data sets through every storage stage, and compares the systems at each.
func compareSystems(t *testing.T, pair [2]*system, sets []*dataSet) {
	each := func(do func(*dataSet)) {
		var all sync.WaitGroup
		for _, s := range sets {
			all.Go(func() { do(s) })
		}
		all.Wait()
		if t.Failed() {
			t.FailNow()
		}
	}
	check := func(where string) {
		each(func(s *dataSet) { s.check(t, pair, where) })
	}
	each(func(s *dataSet) { s.push(t, pair, 1+s.rng.IntN(len(s.pushes))) })
	check("live")
	flush(t, pair[:]...)
	each(func(s *dataSet) {
		s.push(t, pair, len(s.pushes)-s.pushed)
		s.push(t, pair, 1) // once more
	})
	check("live and in blocks")
	flush(t, pair[:]...)
	check("in blocks")
	for begin := time.Now(); !merged(t, pair, sets); {
		if time.Since(begin) > 5*time.Minute {
			t.Fatal("blocks are not merged")
		}
		each(func(s *dataSet) { s.push(t, pair, 1) })
		flush(t, pair[:]...)
	}
	check("merged")
}

// push sends the next n pushes. After the last one, it repeats random earlier ones.
func (s *dataSet) push(t *testing.T, pair [2]*system, n int) {
	for range n {
		b := s.pushes[s.rng.IntN(len(s.pushes))]
		if s.pushed < len(s.pushes) {
			b = s.pushes[s.pushed]
			s.pushed++
		}
		for _, sys := range pair {
			if err := export(sys.otlp[s.rng.IntN(len(sys.otlp))], s.tenant, b); err != nil {
				t.Errorf("%s: %v", sys.name, err)
			}
		}
	}
}

func flush(t *testing.T, systems ...*system) {
	t.Helper()
	for _, sys := range systems {
		for _, url := range sys.ingesters {
			res, err := http.Post(url+"/flush", "", nil)
			if err != nil {
				t.Fatal(err)
			}
			if r, err := replyOf(res); err != nil || r.code != http.StatusOK {
				t.Fatalf("%s: flush: %v %v", sys.name, r, err)
			}
		}
	}
}

// merged reports whether each tenant has a merged block in both systems.
func merged(t *testing.T, pair [2]*system, sets []*dataSet) bool {
	t.Helper()
	for _, sys := range pair {
		done := map[string]bool{}
		for _, url := range sys.compactors {
			_, body := harness.Get(t, url+"/status/compaction.json")
			var status struct {
				Tenants []struct {
					Tenant string
					Levels []int
				}
			}
			if err := json.Unmarshal(body, &status); err != nil {
				t.Fatalf("%v: %s", err, body)
			}
			for _, of := range status.Tenants {
				done[of.Tenant] = done[of.Tenant] || slices.Max(of.Levels[1:]) > 0
			}
		}
		if slices.ContainsFunc(sets, func(s *dataSet) bool { return !done[s.tenant] }) {
			return false
		}
	}
	return true
}

// check compares all answers, page by page.
func (s *dataSet) check(t *testing.T, pair [2]*system, where string) {
	o, empty := newTruth(t, s.pushes[:s.pushed]), newTruth(t, nil)
	for _, q := range s.questions {
		for page := 1; page <= 4; page++ {
			one, many := s.ask(t, pair[0], &q), s.ask(t, pair[1], &q)
			truth, err := o.answer(&q, s.tenant)
			nothing, err2 := empty.answer(&q, s.tenant)
			if err = errors.Join(err, err2); err != nil {
				t.Errorf("%v: %v", &q, err)
			}
			if t.Failed() {
				return
			}
			if s.asked++; truth.body != nothing.body {
				s.found++
			}
			if one.code != many.code || one.found() != many.found() || one.next != many.next {
				t.Errorf("%s, %s, page %d of %v: other answers\none process: %v\nthe cluster: %v\nthe truth:   %v\n%v", where, s.tenant, page, &q, one, many, truth, s.spans[:s.pushed])
				return
			}
			if !many.same(truth) {
				t.Errorf("%s, %s, page %d of %v: wrong answers\ngot  %v\nwant %v\n%v", where, s.tenant, page, &q, many, truth, s.spans[:s.pushed])
				return
			}
			if many.next == "" {
				break
			}
			q.v.Set("next", many.next)
		}
		q.v.Del("next")
	}
}

// ask returns a complete response. It retries responses that are marked incomplete.
func (s *dataSet) ask(t *testing.T, sys *system, q *question) *reply {
	bases := sys.tempo
	if q.jaeger {
		bases = sys.jaeger
	}
	for begin := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		req, err := q.request(bases[s.asked%len(bases)], s.tenant) // its frontends in turn
		if err != nil {
			t.Error(err)
			return &reply{}
		}
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Errorf("%s: %v", sys.name, err)
			return &reply{}
		}
		r, err := replyOf(res)
		if err == nil && r.missing == "" && r.code < 500 {
			return r
		}
		if time.Since(begin) > 2*time.Minute {
			t.Errorf("%s: %v: no whole answer: %v, %v, %s", sys.name, q, err, r, r.missing)
			return r
		}
	}
}
