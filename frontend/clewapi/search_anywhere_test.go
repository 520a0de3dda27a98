package clewapi_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// requestSpans returns traces whose spans are spread over four pushes. Few spans have each attribute.
func requestSpans(rng *rand.Rand) traceqltest.Set {
	type attrs = []traceqltest.Attribute
	set := make(traceqltest.Set, 4)
	for n := range 900 {
		s := &traceqltest.Span{Trace: [16]byte{0: byte(n / 6), 1: 7}, ID: [8]byte{1, byte(n)}, Name: fmt.Sprint("op", rng.IntN(2)), Start: traceqltest.Now + rng.Uint64N(4e9),
			Resource: attrs{{Key: "service.name", Value: fmt.Sprint("s", rng.IntN(3))}, {Key: "k8s.namespace.name", Value: []string{"shop", "pay"}[rng.IntN(2)]}}}
		s.End = s.Start + rng.Uint64N(1e9)
		for _, key := range []string{"user", "order"} {
			if rng.IntN(3) == 0 {
				s.Attributes = append(s.Attributes, traceqltest.Attribute{Key: key, Value: fmt.Sprint(key, "-", rng.IntN(2))})
			}
		}
		if rng.IntN(4) == 0 {
			s.Status = 2
		}
		push := rng.IntN(len(set))
		if n/6%3 == 0 {
			push = n / 6 % len(set) // some traces stay in one piece
		}
		set[push] = append(set[push], s)
	}
	return set
}

type spanTest = func(*traceqltest.Span) bool

// randomConditions adds conditions to v, and returns a test for each. A reader with a namespace sees only its attributes.
func randomConditions(rng *rand.Rand, v url.Values, namespace string) (tests []spanTest) {
	has := func(key, value string) spanTest {
		return func(s *traceqltest.Span) bool { return slices.Contains(valuesOfSpan(s, namespace)[key], value) }
	}
	tags := map[string]string{}
	choices := []func() spanTest{
		func() spanTest {
			v.Set("service", "s1")
			v.Set("operation", "op0")
			return func(s *traceqltest.Span) bool { return has("resource.service.name", "s1")(s) && s.Name == "op0" }
		},
		func() spanTest {
			tags["user"] = "user-1"
			return has("span.user", "user-1")
		},
		func() spanTest {
			tags["error"] = "true"
			return func(s *traceqltest.Span) bool { return s.Status == 2 }
		},
		func() spanTest {
			v.Set("value", "order-0")
			return has("span.order", "order-0")
		},
		func() spanTest {
			v.Set("q", `{ name = "op1" } | { duration > 300ms } // a comment`)
			return func(s *traceqltest.Span) bool { return s.Name == "op1" && s.End-s.Start > 300e6 }
		},
	}
	for _, i := range rng.Perm(len(choices))[:rng.IntN(4)] {
		tests = append(tests, choices[i]())
	}
	text, _ := json.Marshal(tags)
	v.Set("tags", string(text))
	return tests
}

// inOneSpan and inAnySpans are the two kinds of search, by brute force.
func inOneSpan(set traceqltest.Set, within storage.TimeRange, slowest bool, tests []spanTest, least, most uint64) []*searchedTrace {
	return tracesByForce(set, within, slowest, func(s *traceqltest.Span) bool {
		return s.End-s.Start >= least && s.End-s.Start <= most && !slices.ContainsFunc(tests, func(fits spanTest) bool { return !fits(s) })
	})
}

func inAnySpans(set traceqltest.Set, within storage.TimeRange, slowest bool, tests []spanTest, least, most uint64) []*searchedTrace {
	whole := map[[16]byte][]*traceqltest.Span{}
	for _, s := range slices.Concat(set...) {
		whole[s.Trace] = append(whole[s.Trace], s)
	}
	// One of the matching spans must be in the time range, and the others may be anywhere.
	all := tracesByForce(set, within, slowest, func(s *traceqltest.Span) bool {
		return len(tests) == 0 || slices.ContainsFunc(tests, func(fits spanTest) bool { return fits(s) })
	})
	return slices.DeleteFunc(all, func(t *searchedTrace) bool {
		isMissing := func(fits spanTest) bool { return !slices.ContainsFunc(whole[t.spans[0].Trace], fits) }
		return t.end-t.start < least || t.end-t.start > most || slices.ContainsFunc(tests, isMissing)
	})
}

// TestSearchAnywhereOracle compares both kinds of search with loops over all spans. Most traces are split over two
// blocks and the live spans.
func TestSearchAnywhereOracle(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	set, pushes := requestSpans(rng), 0
	lab := newSearchLab(t, set, func() bool {
		pushes++
		return pushes <= 2
	})
	for round, differing := 0, 0; round < 30 || differing < 10; round++ {
		v, within, limit, slowest := randomListing(rng)
		if rng.IntN(2) == 0 {
			limit = 200
			v.Set("limit", "200")
		}
		namespace := []string{"", "", "shop"}[rng.IntN(3)]
		tests := randomConditions(rng, v, namespace)
		least, most := []uint64{0, 0, 5e8, 3e9}[rng.IntN(4)], []uint64{1e12, 1e12, 35e8}[rng.IntN(3)]
		v.Set("minDuration", time.Duration(least).String())
		if most < 1e12 {
			v.Set("maxDuration", time.Duration(most).String())
		}
		oneSpan, anySpans := inOneSpan(set, within, slowest, tests, least, most), inAnySpans(set, within, slowest, tests, least, most)
		if len(tests) > 1 && len(anySpans) > len(oneSpan) {
			differing++
		}
		for match, want := range map[string][]*searchedTrace{"": oneSpan, "span": oneSpan, "trace": anySpans} {
			v.Set("match", match)
			for api := range lab.apis {
				got, what := lab.ask(api, "search", v, namespace), fmt.Sprintf("%s, %v, reader %q", api, v, namespace)
				if match == "trace" {
					checkMatchesFit(t, what, got, want, tests)
				}
				checkListed(t, what, got, want, limit)
			}
		}
	}
}

// checkMatchesFit checks that each trace opens at a span that meets a condition, and then removes the matches.
func checkMatchesFit(t *testing.T, what string, got searchReply, want []*searchedTrace, tests []spanTest) {
	t.Helper()
	for i := range min(len(got.Traces), len(want)) {
		m := got.Traces[i].Match
		got.Traces[i].Match = nil
		isMatch := func(s *traceqltest.Span) bool {
			return fmt.Sprintf("%x", s.ID) == m.SpanID && slices.ContainsFunc(tests, func(fits spanTest) bool { return fits(s) })
		}
		if len(tests) > 0 && !slices.ContainsFunc(want[i].spans, isMatch) {
			t.Fatalf("%s: trace %d opens at %+v, which meets no condition", what, i, m)
		}
	}
}

func TestSearchAnywhereLimits(t *testing.T) {
	lab := ticketLab(t)
	for _, v := range []url.Values{{"match": {"any"}}, {"q": {"{ a"}}, {"q": {"{ } | rate()"}}, {"q": {"{ } | order by duration"}}} {
		for name := range v {
			a := lab.ask("one process", "search", v, "")
			if !strings.Contains(a.Error, "parameter "+name) {
				t.Errorf("%v: %s, want an error that names the parameter", v, a.raw)
			}
		}
	}
	tags := map[string]string{}
	for i := range 100 {
		tags[fmt.Sprint("k", i)] = "v"
	}
	text, _ := json.Marshal(tags)
	a := lab.ask("cluster", "search", url.Values{"match": {"trace"}, "tags": {string(text)}, "service": {"shop"}, "value": strings.Fields("a b c d e f g h")}, "")
	if a.Error != "" {
		t.Errorf("the largest search is refused: %s", a.Error)
	}
}
