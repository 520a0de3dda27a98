package system

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
)

// question is a GET request.
type question struct {
	jaeger bool // of Jaeger's API, not of Tempo's
	path   string
	v      url.Values
	proto  bool // the answer is to be protobuf
}

func (q *question) String() string { return q.path + "?" + q.v.Encode() }

// randomQuestions returns requests of every kind that the APIs support, for a traceqltest data set.
func randomQuestions(rng *rand.Rand) (list []question) {
	pick := func(of ...string) string { return of[rng.IntN(len(of))] }
	ask := func(path string, v url.Values) { list = append(list, question{path: path, v: v}) }
	between := func(v url.Values, start, end uint64) url.Values {
		if start > 0 {
			v.Set("start", strconv.FormatUint(start, 10))
		}
		if end > 0 {
			v.Set("end", strconv.FormatUint(end, 10))
		}
		return v
	}
	for range 6 {
		r := traceqltest.RandomSearch(rng)
		ask("/api/search", between(url.Values{"q": {r.Query.String()}, "limit": {strconv.Itoa(r.Limit)}, "spss": {strconv.Itoa(r.SpansPerSpanset)}}, r.Start, r.End))
	}
	for range 5 {
		r := traceqltest.RandomMetrics(rng)
		v := between(url.Values{"q": {r.Query.String()}}, r.Start, r.End)
		// The truth knows only the values of series. Only for plain counts do they say which are the busiest.
		p, isPlain := r.Query.Metrics.(*traceql.MetricsPipeline)
		if isPlain && len(p.Second) == 0 && slices.Contains([]traceql.MetricsFunc{traceql.Rate, traceql.CountOverTime}, p.Func) {
			v.Set("maxSeries", pick("1", "2", "5"))
		}
		if r.Instant {
			ask("/api/metrics/query", v)
			continue
		}
		v.Set("step", time.Duration(r.Step).String())
		v.Set("exemplars", strconv.Itoa(r.Exemplars))
		ask("/api/metrics/query_range", v)
	}
	for range 2 {
		values, names := traceqltest.RandomTags(rng)
		v := url.Values{}
		if values.Filter != nil {
			// Without a query, names come from whole blocks, regardless of the time range.
			v.Set("q", values.Filter.String())
			between(v, values.Start, values.End)
		}
		ask("/api/v2/search/tag/"+url.PathEscape(values.Field.String())+"/values", between(url.Values{"q": v["q"]}, values.Start, values.End))
		ask(pick("/api/search/tags", "/api/v2/search/tags"), v)
		if s := names.Scope.String(); s != "" {
			with := url.Values{"scope": {s}}
			for key := range v {
				with[key] = v[key]
			}
			ask("/api/v2/search/tags", with)
		}
	}
	for range 3 {
		id := fmt.Sprintf("%02x%030x", rng.IntN(3), 1+rng.IntN(8))
		list = append(list, question{path: "/api/traces/" + id, proto: rng.IntN(2) == 0}, question{path: "/api/v2/traces/" + id}, question{path: "/api/traces/" + id, jaeger: true})
	}
	for range 4 {
		v := url.Values{"limit": {pick("1", "2", "3", "1000")}}
		if rng.IntN(2) == 0 {
			v.Set("service", pick("s1", "s2", "unknown-service"))
		}
		if rng.IntN(3) == 0 {
			v.Set("operation", pick("get", "put"))
		}
		if rng.IntN(3) == 0 {
			v.Add("tag", pick("a", "b", "c", "error", "span.kind", "otel.status_code", "otel.scope.name", "otel.status_description")+":"+pick("x", "y", "1", "true", "server", "ERROR", "lib"))
		}
		if rng.IntN(4) == 0 {
			v.Set(pick("minDuration", "maxDuration"), pick("1ms", "2ms"))
		}
		start, end := uint64(0), traceqltest.Now+uint64(91*365*24*time.Hour)
		if rng.IntN(3) == 0 {
			start = traceqltest.Now + uint64(rng.IntN(4000))*uint64(time.Millisecond)
			end = start + uint64(rng.IntN(4000))*uint64(time.Millisecond)
		}
		v.Set("start", strconv.FormatUint(start/1000, 10))
		v.Set("end", strconv.FormatUint(end/1000, 10))
		list = append(list, question{path: "/api/traces", jaeger: true, v: v})
	}
	for range 2 {
		end := traceqltest.Now/uint64(time.Millisecond) + uint64(rng.IntN(20_000))
		list = append(list, question{path: "/api/dependencies", jaeger: true, v: url.Values{"endTs": {strconv.FormatUint(end, 10)}, "lookback": {pick("5000", "3600000", "86400000")}}})
	}
	return append(list, question{path: "/api/services", jaeger: true}, question{path: "/api/services/" + pick("s1", "s2") + "/operations", jaeger: true})
}

// reply is a response and its continuation.
type reply struct {
	code       int
	body, next string
	missing    string // what the answer says that it lacks
}

func (r *reply) String() string { return fmt.Sprintf("%d %.20000q\nnext %s", r.code, r.body, r.next) }

func replyOf(res *http.Response) (*reply, error) {
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return &reply{res.StatusCode, string(body), res.Header.Get("Clew-Next"), res.Header.Get(frontend.CompletenessHeader)}, err
}

func (q *question) request(base, tenant string) (*http.Request, error) {
	req, err := http.NewRequest(http.MethodGet, base+q.String(), nil)
	if err == nil {
		req.Header.Set("X-Scope-OrgID", tenant)
		if q.proto {
			req.Header.Set("Accept", "application/protobuf")
		}
	}
	return req, err
}

// answer returns the expected response, computed by truth.
func (o *truth) answer(q *question, tenant string) (*reply, error) {
	req, err := q.request("http://truth", tenant)
	if err != nil {
		return nil, err
	}
	w, api := httptest.NewRecorder(), o.tempo
	if q.jaeger {
		api = o.jaeger
	}
	api.ServeHTTP(w, req)
	return replyOf(w.Result())
}

// efforts matches the timings and read counters in response bodies. They depend on where the spans are
// stored, and on how many queriers work on a query. The corresponding headers are Clew-Coverage and
// Clew-Reads.
var efforts = []string{"inspectedTraces", "inspectedBytes", "inspectedSpans", "totalBlocks", "totalJobs", "completedJobs", "totalBlockBytes"}

var effortFields = regexp.MustCompile(`"(` + strings.Join(efforts, "|") + `)":("\d+"|\d+),?`)

// found is the part of a response that describes the spans.
func (r *reply) found() string { return effortFields.ReplaceAllString(r.body, "") }

// same reports whether a response equals the expected one. Numbers may differ in their last digits. It
// ignores which spans are exemplars, and the wording that says that there are more results.
func (r *reply) same(truth *reply) bool {
	if r.code != truth.code || r.next == "" && truth.next != "" {
		return false
	}
	if r.body == truth.body {
		return true
	}
	var a, b any
	errA, errB := json.Unmarshal([]byte(r.found()), &a), json.Unmarshal([]byte(truth.found()), &b)
	if errA != nil && errB != nil {
		return sameTrace(r.body, truth.body)
	}
	return errA == nil && errB == nil && alike(a, b)
}

// sameTrace compares traces in protobuf, which can encode the same trace in several ways.
func sameTrace(a, b string) bool {
	var json [2][]byte
	for i, body := range []string{a, b} {
		td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces([]byte(body))
		if err == nil {
			json[i], err = (&ptrace.JSONMarshaler{}).MarshalTraces(td)
		}
		if err != nil {
			return false
		}
	}
	return bytes.Equal(json[0], json[1])
}

func alike(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		for _, key := range []string{"exemplars", "message"} {
			delete(a, key)
			delete(b, key)
		}
		for key := range a {
			if _, there := b[key]; !there || !alike(a[key], b[key]) {
				return false
			}
		}
		return ok && len(a) == len(b)
	case []any:
		b, ok := b.([]any)
		if !ok || len(a) != len(b) {
			return false
		}
		for i := range a {
			if !alike(a[i], b[i]) {
				return false
			}
		}
		return true
	case float64:
		b, ok := b.(float64)
		return ok && math.Abs(a-b) <= 1e-12*max(math.Abs(a), math.Abs(b))
	}
	return a == b
}

// export pushes OTLP over HTTP.
func export(base, tenant string, push []byte) error {
	req, err := http.NewRequest(http.MethodPost, base+"/v1/traces", bytes.NewReader(push))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-protobuf")
	req.Header.Set("X-Scope-OrgID", tenant)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	r, err := replyOf(res)
	if err == nil && (r.code != http.StatusOK || r.body != "") {
		err = fmt.Errorf("%w: push: %d %s", harness.ErrStatus, r.code, strings.TrimSpace(r.body))
	}
	return err
}
