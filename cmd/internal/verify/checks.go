package verify

import (
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
)

// question is one query. Its ask function sends the query once and returns how the response differs from
// the expected result. whole is false if the response says that it may be incomplete.
type question struct {
	check string // what it checks: trace, search, traceql, metrics or tag_values
	about string
	ask   func(context.Context) (d differences, whole bool, err error)
}

// questions returns the queries that check a round: one for each trace, and five others.
func (a *api) questions(r Round, traces []*madeTrace) (out []question) {
	for _, t := range traces {
		out = append(out, question{"trace", fmt.Sprintf("trace %x", t.id), func(ctx context.Context) (differences, bool, error) {
			got, whole, err := a.trace(ctx, t.id)
			if err != nil {
				return nil, whole, err
			}
			return compareTraces(export(t.spans), got), whole, nil
		}})
	}
	within := func(v url.Values) url.Values {
		v.Set("start", strconv.FormatInt(r.At.Add(-time.Minute).Unix(), 10))
		v.Set("end", strconv.FormatInt(r.At.Add(time.Minute).Unix(), 10))
		return v
	}
	mine := fmt.Sprintf("span.%s = %q", roundKey, r.Name())
	out = append(out, question{"search", "search by tags", func(ctx context.Context) (differences, bool, error) {
		found, whole, err := a.search(ctx, within(url.Values{"tags": {roundKey + "=" + r.Name()}, "limit": {"100"}}))
		return compareSummaries(traces, found), whole, err
	}})
	for _, q := range []struct {
		text string
		of   func(*madeSpan) bool // matches the spans that the query should select
	}{
		{"{ " + mine + " && status = error }", failed},
		{"{ " + mine + ` && resource.service.name = "` + services[1] + `" } >> { status = error }`, func(s *madeSpan) bool {
			for p := s.parent; p != nil; p = p.parent {
				if p.service == 1 {
					return failed(s)
				}
			}
			return false
		}},
	} {
		out = append(out, question{"traceql", q.text, func(ctx context.Context) (differences, bool, error) {
			found, whole, err := a.search(ctx, within(url.Values{"q": {q.text}, "limit": {"100"}, "spss": {"100"}}))
			return compareSpans(traces, found, q.of), whole, err
		}})
	}
	count := "{ " + mine + " } | count_over_time() by (resource.service.name)"
	return append(out,
		question{"metrics", count, func(ctx context.Context) (differences, bool, error) {
			got, whole, err := a.counts(ctx, within(url.Values{"q": {count}}))
			return compareMaps("spans of service", perService(traces), got), whole, err
		}},
		question{"tag_values", "values of resource.service.name", func(ctx context.Context) (differences, bool, error) {
			got, whole, err := a.values(ctx, "resource.service.name", within(url.Values{"q": {"{ " + mine + " }"}}))
			want := map[string]int{}
			for name := range perService(traces) {
				want[name] = 1
			}
			return compareMaps("value", want, got), whole, err
		}})
}

func failed(s *madeSpan) bool { return s.Status.GetCode() == tracepb.Status_STATUS_CODE_ERROR }

func perService(traces []*madeTrace) map[string]int {
	out := map[string]int{}
	for _, t := range traces {
		for _, s := range t.spans {
			out[services[s.service]]++
		}
	}
	return out
}

// found is a trace in a search response.
type found struct {
	TraceID           string
	RootServiceName   string
	RootTraceName     string
	StartTimeUnixNano string
	DurationMs        int64
	SpanSets          []struct{ Spans []struct{ SpanID string } }
}

// search runs a search and returns the results, keyed by trace ID.
func (a *api) search(ctx context.Context, q url.Values) (map[string]*found, bool, error) {
	var answer struct{ Traces []*found }
	whole, err := a.ask(ctx, "/api/search", q, &answer)
	out := map[string]*found{}
	for _, f := range answer.Traces {
		out[strings.Repeat("0", max(0, 32-len(f.TraceID)))+f.TraceID] = f
	}
	return out, whole, err
}

// compareFound calls each for every wanted trace that was found, and reports the traces that are missing
// or unexpected.
func compareFound(traces []*madeTrace, got map[string]*found, wanted func(*madeTrace) bool, each func(*differences, *madeTrace, *found)) (d differences) {
	got = maps.Clone(got)
	for _, t := range traces {
		id := hex.EncodeToString(t.id)
		f := got[id]
		delete(got, id)
		switch {
		case !wanted(t) && f != nil:
			d.add("trace %s: it is found, and should not be", id)
		case !wanted(t):
		case f == nil:
			d.add("trace %s: it is not found", id)
		default:
			each(&d, t, f)
		}
	}
	for id := range got {
		d.add("trace %s: it is found, and was never written", id)
	}
	return d
}

func compareSummaries(traces []*madeTrace, got map[string]*found) differences {
	all := func(*madeTrace) bool { return true }
	return compareFound(traces, got, all, func(d *differences, t *madeTrace, f *found) {
		root := t.spans[0]
		for _, c := range []struct {
			what      string
			want, got any
		}{
			{"root service", services[root.service], f.RootServiceName}, {"root name", root.Name, f.RootTraceName},
			{"start", strconv.FormatUint(root.StartTimeUnixNano, 10), f.StartTimeUnixNano},
			{"duration in ms", int64((root.EndTimeUnixNano - root.StartTimeUnixNano) / 1e6), f.DurationMs},
		} {
			if c.want != c.got {
				d.add("trace %x: %s: wrote %v, found %v", t.id, c.what, c.want, c.got)
			}
		}
	})
}

// compareSpans compares the spans that a query selected with the spans that it should select.
func compareSpans(traces []*madeTrace, got map[string]*found, selects func(*madeSpan) bool) differences {
	any := func(t *madeTrace) bool { return slices.ContainsFunc(t.spans, selects) }
	return compareFound(traces, got, any, func(d *differences, t *madeTrace, f *found) {
		spans := map[string]int{}
		for _, set := range f.SpanSets {
			for _, s := range set.Spans {
				spans[s.SpanID]++
			}
		}
		want := map[string]int{}
		for _, s := range t.spans {
			if selects(s) {
				want[hex.EncodeToString(s.SpanId)] = 1
			}
		}
		for _, text := range compareMaps("span", want, spans) {
			d.add("trace %x: %s", t.id, text)
		}
	})
}

func compareMaps(what string, want, got map[string]int) (d differences) {
	for _, k := range slices.Sorted(maps.Keys(want)) {
		if got[k] != want[k] {
			d.add("%s %s: %d instead of %d", what, k, got[k], want[k])
		}
	}
	for _, k := range slices.Sorted(maps.Keys(got)) {
		if want[k] == 0 && got[k] != 0 {
			d.add("%s %s: %d instead of none", what, k, got[k])
		}
	}
	return d
}

// counts returns the value of each series of a metrics query with one label.
func (a *api) counts(ctx context.Context, q url.Values) (map[string]int, bool, error) {
	var answer struct {
		Series []struct {
			Labels []struct{ Value struct{ StringValue string } }
			Value  float64
		}
	}
	whole, err := a.ask(ctx, "/api/metrics/query", q, &answer)
	out := map[string]int{}
	for _, s := range answer.Series {
		if len(s.Labels) == 1 {
			out[s.Labels[0].Value.StringValue] += int(s.Value)
		}
	}
	return out, whole, err
}

// values returns the values of an attribute, with the number of times that the response lists each.
func (a *api) values(ctx context.Context, tag string, q url.Values) (map[string]int, bool, error) {
	var answer struct{ TagValues []struct{ Value string } }
	whole, err := a.ask(ctx, "/api/v2/search/tag/"+tag+"/values", q, &answer)
	out := map[string]int{}
	for _, v := range answer.TagValues {
		out[v.Value]++
	}
	return out, whole, err
}
