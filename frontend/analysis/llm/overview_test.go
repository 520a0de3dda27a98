package llm_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

func chat(model string, input, output int) attributes {
	return attributes{"gen_ai.operation.name": "chat", "gen_ai.request.model": model, "gen_ai.usage.input_tokens": input, "gen_ai.usage.output_tokens": output}
}

func agent(input, output int) attributes {
	return attributes{"gen_ai.operation.name": "invoke_agent", "gen_ai.usage.input_tokens": input, "gen_ai.usage.output_tokens": output}
}

func with(a attributes, key string, value any) attributes {
	a[key] = value
	return a
}

// TestCounting has one chain of spans in each case, from the root down.
func TestCounting(t *testing.T) {
	tool := attributes{"gen_ai.operation.name": "execute_tool"}
	noUsage := attributes{"gen_ai.request.model": "m"}
	l := newLab(t)
	cases := []struct {
		name  string
		chain []attributes
		want  string
	}{
		{"an agent repeats its call", []attributes{agent(10, 2), {}, chat("m", 10, 2)}, "m: 1 calls {10 2 0 0 0} 0"},
		{"agents repeat each other", []attributes{agent(10, 2), tool, agent(10, 2), chat("m", 10, 2)}, "m: 1 calls {10 2 0 0 0} 0"},
		{"an agent knows of more", []attributes{agent(15, 2), chat("m", 10, 2)}, "m: 1 calls {15 2 0 0 0} 0"},
		{"only the agent has tokens", []attributes{agent(10, 2), noUsage}, "m: 1 calls {10 2 0 0 0} 0"},
		{"a remote agent", []attributes{agent(10, 2), {}}, ": 1 calls {10 2 0 0 0} 0"},
		{"two instrumentations", []attributes{{"openinference.span.kind": "LLM", "llm.token_count.prompt": 10, "llm.token_count.prompt_details.cache_read": 4}, chat("m", 10, 2)}, "m: 1 calls {10 2 4 0 0} 0"},
		{"a call that a tool makes", []attributes{chat("m", 10, 2), tool, chat("m", 7, 1)}, "m: 2 calls {17 3 0 0 0} 0"},
		{"an embedding inside a call", []attributes{chat("m", 10, 2), with(chat("m", 3, 0), "gen_ai.operation.name", "embeddings")}, "m: 2 calls {13 2 0 0 0} 0"},
		{"cached tokens beside the total", []attributes{with(chat("m", 10, 2), "gen_ai.usage.cache_read_input_tokens", 90)}, "m: 1 calls {100 2 90 0 0} 0"},
		{"earlier names, and numbers as text", []attributes{{"gen_ai.response.model": "m-20250102", "gen_ai.usage.prompt_tokens": " 10", "gen_ai.usage.completion_tokens": 2.0}}, "m: 1 calls {10 2 0 0 0} 0"},
		{"impossible numbers", []attributes{{"llm.model_name": "m", "llm.token_count.prompt": -1, "llm.token_count.completion": "NaN", "llm.cost.total": 1e300}}, "m: 1 calls {0 0 0 0 0} 0"},
		{"a reported cost, repeated", []attributes{with(agent(10, 2), "llm.cost.total", 0.25), with(chat("m", 10, 2), "llm.cost.total", 0.25)}, "m: 1 calls {10 2 0 0 0} 0.25"},
		{"the list wins over a reported cost", []attributes{with(with(chat("GPT-4o-mini", 10, 2), "llm.cost.total", 0.25), "gen_ai.usage.cache_creation.input_tokens", 4)}, "GPT-4o-mini: 1 calls {10 2 0 4 0} 34"},
	}
	var roots []ptrace.Span
	for i, tt := range cases {
		s := l.root(time.Second, attributes{"user.id": i})
		roots = append(roots, s)
		for _, a := range tt.chain {
			s = l.child(s, "app", time.Millisecond, a)
		}
	}
	l.Push("a", false)
	for i, tt := range cases {
		o, got := l.overview("user", fmt.Sprint(i)), ""
		for _, r := range o.By["model"].Rows {
			got += fmt.Sprintf("%s: %v calls %v %v", r.Name, r.Calls, r.Tokens, r.Cost)
		}
		if whole := l.transcript("trace", roots[i].TraceID().String()); got != tt.want || whole.Total != o.Total.Usage {
			t.Errorf("%s: %s, want %s; the trace has %+v", tt.name, got, tt.want, whole.Total)
		}
	}
}

// trueCall is a call that a simulated agent has made.
type trueCall struct {
	at            time.Duration
	seconds       float64
	names         map[string]string
	input, output int
}

// work adds the spans of an agent's work below parent, and returns its calls.
func (l *fixture) work(rng *rand.Rand, parent ptrace.Span, depth int, names map[string]string) (calls []trueCall) {
	for range 1 + rng.IntN(3) {
		service, after := fmt.Sprint("service-", rng.IntN(3)), time.Duration(rng.IntN(120_000))*time.Millisecond
		c := trueCall{seconds: float64(1 + rng.IntN(50)), names: maps.Clone(names), input: 1 + rng.IntN(1000), output: rng.IntN(100)}
		c.names["model"], c.names["service"] = []string{"gpt-4o-mini", "other"}[rng.IntN(2)], service
		switch kind := rng.IntN(5); {
		case kind == 0 && depth < 3:
			calls = append(calls, l.work(rng, l.child(parent, service, after, nil), depth+1, names)...)
		case kind == 1 && depth < 3:
			s, input, output := l.child(parent, service, after, nil), 0, 0
			for _, c := range l.work(rng, s, depth+1, names) {
				calls, input, output = append(calls, c), input+c.input, output+c.output
			}
			l.must(s.Attributes().FromRaw(agent(input, output)))
		default:
			s := l.child(parent, service, after, chat(c.names["model"], c.input, c.output))
			if kind == 2 {
				s = l.child(s, service, 30*time.Second, attributes{"llm.model_name": c.names["model"], "llm.token_count.prompt": c.input, "llm.token_count.completion": c.output})
			}
			s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(c.seconds*1e9))
			c.at = s.StartTimestamp().AsTime().Sub(l.start)
			calls = append(calls, c)
		}
	}
	return calls
}

// TestRandomAgents compares the API and PromQL with the calls that were really made. The traces are split over
// blocks and live spans, have duplicates, and cross the ends of the time ranges.
func TestRandomAgents(t *testing.T) {
	l, rng := newLab(t), rand.New(rand.NewPCG(1, 2))
	var calls []trueCall
	for range 150 {
		names := map[string]string{"user": fmt.Sprint("user-", rng.IntN(5)), "conversation": fmt.Sprint("chat-", rng.IntN(20))}
		root := l.root(time.Duration(rng.IntN(2700))*time.Second, attributes{"user.id": names["user"], "session.id": names["conversation"]})
		calls = append(calls, l.work(rng, root, 0, names)...)
	}
	all, parts := l.Next, [3]*spans.Batch{spans.New(), spans.New(), spans.New()}
	for _, rs := range all.ResourceSpans().All() {
		service, _ := rs.Resource().Attributes().Get("service.name")
		rs.Resource().Attributes().PutStr("deployment.environment", "of-"+service.Str())
		for range 1 + rng.IntN(10)/9 {
			rs.CopyTo(parts[rng.IntN(3)].ResourceSpans().AppendEmpty())
		}
	}
	for i := range parts {
		l.Next = parts[i]
		l.Push("a", i < 2)
	}
	for _, r := range []struct{ from, to, pageSize int }{{0, 60, 0}, {0, 60, 40}, {7, 9, 0}, {20, 41, 25}} {
		l.limits.Query.MaxResults = r.pageSize
		from, to := time.Duration(r.from)*time.Minute, time.Duration(r.to)*time.Minute
		for dimension, table := range l.overview("start", l.at(from), "end", l.at(to)).By {
			want, seconds := map[string]genai.Usage{}, map[string][]float64{}
			for _, c := range calls {
				if name := c.names[dimension]; c.at >= from && c.at < to {
					one, sum := genai.Usage{Calls: 1, Tokens: genai.Tokens{Input: float64(c.input), Output: float64(c.output)}}, want[name]
					if one.Cost = float64(c.input + 10*c.output); c.names["model"] == "other" {
						one.Cost, one.UnpricedTokens = 0, one.Tokens.Total()
					}
					sum.Add(&one, 1)
					want[name], seconds[name] = sum, append(seconds[name], c.seconds)
				}
			}
			if len(table.Rows) != len(want) || len(want) == 0 {
				t.Fatalf("%v: %d rows by %s, want %d", r, len(table.Rows), dimension, len(want))
			}
			for _, row := range table.Rows {
				s := slices.Sorted(slices.Values(seconds[row.Name]))
				if row.Usage != want[row.Name] || row.P50 != s[(len(s)-1)/2] || row.P95 != s[(95*len(s)-1)/100] {
					t.Errorf("%v: %+v, want %+v and durations %v", r, row, want[row.Name], s)
				}
			}
			if dimension != "model" && dimension != "service" {
				continue
			}
			for metric, of := range map[string]func(genai.Usage) float64{
				"calls": func(u genai.Usage) float64 { return u.Calls }, "tokens": func(u genai.Usage) float64 { return u.Tokens.Total() }, "cost": func(u genai.Usage) float64 { return u.Cost },
			} {
				query := fmt.Sprintf("sum by (%s) (increase(traces_llm_%s_total[%dm] @ %d))", dimension, metric, r.to-r.from, l.start.Add(to).Unix())
				got, _ := l.promQL(query)
				for name, u := range want {
					if !near(got[name], of(u)) {
						t.Errorf("%s: %s has %v, want %v", query, name, got[name], of(u))
					}
				}
				if dimension != "service" {
					continue
				}
				query = strings.Replace(query, "service", "environment", 1)
				got, _ = l.promQL(query)
				for name, u := range want {
					if !near(got["of-"+name], of(u)) {
						t.Errorf("%s: %v, want %v for %s", query, got, of(u), name)
					}
				}
			}
		}
	}

	l.limits.Query.MaxRange = time.Hour // a counter reaches further back than that
	if got, _ := l.promQL("sum(traces_llm_calls_total)"); got[""] != float64(len(calls)) {
		t.Errorf("the counter is %v, want %d", got, len(calls))
	}
	l.cfg.LLM.MaxSpans, l.cfg.PromQL.MaxLLMSpans = 50, 50
	if o := l.overview("rows", "3"); len(o.Cut) != 1 || !strings.Contains(o.Cut[0], "frontend.llm.max_spans") || o.Total.Calls >= float64(len(calls)) || len(o.By["user"].Rows) != 3 {
		t.Errorf("beyond the limit: %v calls, %q", o.Total.Calls, o.Cut)
	}
	if code, body := l.get("/prometheus/api/v1/query", url.Values{"query": {"traces_llm_calls_total"}, "time": {l.at(time.Hour)}}); code != http.StatusUnprocessableEntity || !strings.Contains(body, "frontend.promql.max_llm_spans") {
		t.Errorf("beyond the limit: %d %s", code, body)
	}
}

func TestSampledSpansAndFailures(t *testing.T) {
	l := newLab(t)
	l.root(time.Minute, chat("m", 10, 2)).TraceState().FromRaw("ot=th:c")
	last := l.root(time.Hour-time.Millisecond, chat("m", 10, 2)) // it crosses the end
	last.TraceState().FromRaw("ot=th:8")
	last.Status().SetCode(ptrace.StatusCodeError)
	l.Push("a", true)
	if o := l.overview(); o.Total.Calls != 6 || o.Total.Errors != 2 || o.Total.Tokens.Input != 60 || o.EstimatedFrom != 2 || o.Points.Calls[1] != 4 || o.Points.Errors[59] != 2 {
		t.Errorf("%+v from %d spans, %v", o.Total, o.EstimatedFrom, o.Points)
	}
	const query = "sum(increase(traces_llm_calls_failed_total[1h])) + 10 * sum(increase(traces_llm_calls_total[1h]))"
	if got, notes := l.promQL(query); got[""] != 62 || !strings.Contains(notes, "estimates") {
		t.Errorf("weighted: %v, %s", got, notes)
	}
	l.limits.Metrics.Weighted = false
	if got, notes := l.promQL(query); got[""] != 21 {
		t.Errorf("unweighted: %v, %s", got, notes)
	}
}

func TestSpellingsOfAModelAreOneRow(t *testing.T) {
	l := newLab(t)
	for _, model := range []string{"GPT-4o", "gpt-4o", "GPT-4o", "Llama-3"} {
		l.root(time.Minute, chat(model, 10, 2))
	}
	l.Push("a", true)
	rows := l.overview().By["model"].Rows
	if len(rows) != 2 || rows[0].Name != "gpt-4o" || rows[0].Calls != 3 || rows[1].Name != "Llama-3" {
		t.Errorf("%d rows, the first of them %+v", len(rows), rows[0])
	}
	if got := l.overview("model", "Gpt-4O").Total.Calls; got != 3 {
		t.Errorf("the filter finds %v calls, want 3", got)
	}
}

func TestMetricOfFailuresGoesByStatus(t *testing.T) {
	l := newLab(t)
	for code, status := range map[int]ptrace.StatusCode{429: ptrace.StatusCodeError, 499: ptrace.StatusCodeError, 404: 0, 500: 0, 503: 0} {
		call := l.root(time.Minute, with(chat(fmt.Sprint(code), 10, 2), "http.response.status_code", code))
		call.Status().SetCode(status)
	}
	l.Push("a", true)
	for matcher, want := range map[string]float64{`model="429"`: 1, `model="499"`: 1, `model!=""`: 2} {
		if got, _ := l.promQL("sum(increase(traces_llm_calls_failed_total{" + matcher + "}[1h]))"); got[""] != want {
			t.Errorf("%s: %v, want %v", matcher, got, want)
		}
	}
	if got := l.overview().Total; got.Errors != 2 || got.Refused != 2 {
		t.Errorf("the page has %v failed and %v refused calls, want 2 of each", got.Errors, got.Refused)
	}
}

func TestTenantsAndNamespaces(t *testing.T) {
	l := newLab(t)
	l.start = time.Now().Add(-time.Hour).Truncate(time.Minute)
	root := l.root(time.Minute, attributes{"session.id": "c"})
	l.child(root, "app", 0, with(chat("open-model", 10, 2), "gen_ai.prompt", "open text"))
	l.child(root, "closed", 1, with(with(chat("secret-model", 777, 0), "gen_ai.prompt", "secret text"), "user.id", "secret-user"))
	l.Push("a", true)
	everything := func() (all string) {
		for _, p := range [][]string{nil, {"exists", "true"}, {"conversation", "c"}, {"trace", root.TraceID().String()}} {
			_, body := l.ask(p...)
			all += body
		}
		for _, path := range []string{"metadata", "label/__name__/values"} {
			_, body := l.get("/prometheus/api/v1/"+path, nil)
			all += path + fmt.Sprint(strings.Contains(body, "traces_llm_cost_total"))
		}
		tokens, _ := l.promQL("traces_llm_tokens_total")
		return all + fmt.Sprint(tokens)
	}
	check := func(who string, has, lacks []string) {
		all := everything()
		for i, text := range slices.Concat(has, lacks) {
			if strings.Contains(all, text) != (i < len(has)) {
				t.Errorf("%s: %q is wrong in %s", who, text, all)
			}
		}
	}
	open, secret := []string{"open text", "open-model", `"exists":true`, "metadatatrue", "valuestrue"}, []string{"secret text", "secret-model", "secret-user", `"input":777`, "input:777"}
	check("unrestricted", slices.Concat(open, secret), nil)
	l.header.Set(tenant.NamespacesHeader, "app")
	check("one namespace", open, secret)
	l.header.Set(tenant.NamespacesHeader, "none")
	check("another namespace", nil, slices.Concat(open, secret))
	l.header = http.Header{tenant.Header: {"b"}}
	check("another tenant", nil, slices.Concat(open, secret))
}

func TestBadRequests(t *testing.T) {
	l := newLab(t)
	for want, p := range map[string][]string{
		"parameter rows": {"rows", "0"}, "parameter text_bytes": {"text_bytes", "x"}, "parameter trace": {"trace", "no"}, "trace not found": {"trace", "abc"},
		"parameter conversation": {"trace", "abc", "conversation", "c"}, "parameter exists": {"exists", "perhaps"},
	} {
		if code, body := l.ask(p...); code/100 != 4 || !strings.Contains(body, want) {
			t.Errorf("%v: %d %s", p, code, body)
		}
	}
}

// Without spans of models, the overview must not read the trace IDs of the time range.
func TestOverviewWithoutModels(t *testing.T) {
	l := newLab(t)
	l.root(time.Second, attributes{"user.id": "u"})
	l.Push("a", true)
	searches := 0
	reader := genai.Reader{Querier: withoutStructure{l.Querier, t}, Tenant: "a", MaxSpans: 100, OnRead: func(*storage.Completeness) { searches++ }}
	_, err := reader.Scan(t.Context(), storage.TimeRange{}, true, func(*genai.Span) error { return errors.New("there is a span") })
	if err != nil || searches != 1 {
		t.Errorf("%d searches: %v", searches, err)
	}
}

// withoutStructure fails a test that searches with a structural operator.
type withoutStructure struct {
	genai.Querier
	t *testing.T
}

func (q withoutStructure) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	if strings.Contains(r.Query.String(), "<<") {
		q.t.Errorf("searches for %s", r.Query)
	}
	return q.Querier.SearchTraceQL(ctx, id, r)
}

func BenchmarkOverview(b *testing.B) {
	l := newLab(b)
	for i := range 5000 {
		root := l.root(time.Duration(i)*time.Second/2, attributes{"user.id": fmt.Sprint("user-", i%50), "session.id": fmt.Sprint("chat-", i%500)})
		for range 4 {
			call := plus(chat("gpt-4o-mini", 100+i%900, i%100), "gen_ai.provider.name", "openai", "gen_ai.response.model", "gpt-4o-mini-2024-07-18")
			l.child(root, "app", time.Millisecond, call)
		}
	}
	l.Push("a", true)
	for b.Loop() {
		if calls := l.overview().Total.Calls; calls != 20_000 {
			b.Fatalf("%v calls", calls)
		}
	}
}
