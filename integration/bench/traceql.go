package main

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	coltracepb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/scale"
)

// tempo is a query to Tempo's HTTP API over the dataset's time range. count returns the number of results
// in an answer, which must be at least least.
func (b *dataset) tempo(path string, least int, params func(n int, v url.Values), count func(body []byte) (int, error)) query {
	return query{
		port: harness.PortTempo,
		path: func(n int) string {
			v := url.Values{}
			v.Set("start", strconv.FormatInt(b.from.Unix(), 10))
			v.Set("end", strconv.FormatInt(b.to.Unix()+1, 10))
			params(n, v)
			return path + "?" + v.Encode()
		},
		check: func(_ int, body []byte, err error) (int, error) {
			if err != nil {
				return 0, err
			}
			k, err := count(body)
			if err == nil && k < least {
				err = fmt.Errorf("%s: %d in the answer, want %d or more", path, k, least)
			}
			return k, err
		},
	}
}

// search is a search in TraceQL for the 20 newest traces.
func (b *dataset) search(least int, query func(n int) string) query {
	return b.tempo("/api/search", least, func(n int, v url.Values) { v.Set("q", query(n)) }, scale.Listed("traces"))
}

func (b *dataset) rareEquality() query {
	users := b.truth.rareUsers()
	return b.search(1, func(n int) string { return fmt.Sprintf(`{ span.user.id = %q }`, users[n*31%len(users)]) })
}

func (b *dataset) regex() query {
	return b.search(0, func(n int) string { return fmt.Sprintf(`{ span.db.statement =~ ".*FROM [a-z]+ WHERE .* = %d.*" }`, n) })
}

// descendants evaluates a structural operator on every trace, because no trace is large enough to match.
func (b *dataset) descendants() query {
	return b.search(0, func(n int) string { return fmt.Sprintf(`{ } >> { } | count() > %d`, 100_000+n) })
}

func (b *dataset) newestDescendants() query {
	return b.search(20, func(int) string { return `{ } >> { }` })
}

func (b *dataset) countOfSpans() query {
	return b.search(0, func(n int) string { return fmt.Sprintf(`{ } | count() > %d`, 500+n) })
}

// metrics is a metrics query in steps of 15 s.
func (b *dataset) metrics(query string) query { return b.metricsInSteps(query, 15*time.Second) }

func (b *dataset) metricsInSteps(query string, step time.Duration) query {
	return b.tempo("/api/metrics/query_range", 1, func(_ int, v url.Values) { v.Set("q", query); v.Set("step", step.String()) }, scale.Listed("series"))
}

func (b *dataset) rateByService() query {
	return b.metrics(`{ } | rate() by (resource.service.name)`)
}

func (b *dataset) quantile() query { return b.metrics(`{ } | quantile_over_time(duration, .99)`) }

// allValues lists the values of the attribute with the highest cardinality: the ID of each external
// request.
func (b *dataset) allValues() query { return b.tagValues("span.guid:x-request-id", 10_000) }

func (b *dataset) tagValues(tag string, least int) query {
	return b.tempo("/api/v2/search/tag/"+tag+"/values", least,
		func(_ int, v url.Values) { v.Set("limit", "100000000") }, scale.Listed("tagValues"))
}

// manyNames is how many attribute names the spans of tagNames have.
const manyNames = 30_000

// tagNames lists attribute names on a separate server, whose spans have very many of them.
func tagNames(l *lab) (measured, error) {
	s, err := l.NewServer("")
	if err != nil {
		return measured{}, err
	}
	defer l.Discard(s)
	start := uint64(l.Began.UnixNano())
	spans := make([]*tracepb.Span, manyNames/10)
	for i := range spans {
		id := binary8(uint64(i + 1))
		spans[i] = &tracepb.Span{TraceId: append(id, id...), SpanId: id, Name: "named", StartTimeUnixNano: start, EndTimeUnixNano: start + 1}
		for k := range 10 {
			spans[i].Attributes = append(spans[i].Attributes, &commonpb.KeyValue{Key: fmt.Sprintf("app.name.%d", i*10+k),
				Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_IntValue{IntValue: 1}}})
		}
	}
	body, err := proto.Marshal(&coltracepb.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{
		Resource: &resourcepb.Resource{}, ScopeSpans: []*tracepb.ScopeSpans{{Spans: spans}}}}})
	if err != nil {
		return measured{}, err
	}
	resp, err := http.Post(s.URL(harness.PortOTLPHTTP, "/v1/traces"), "application/x-protobuf", bytes.NewReader(body))
	if err != nil {
		return measured{}, err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return measured{}, fmt.Errorf("push spans with %d attribute names: %s", manyNames, resp.Status)
	}
	b := &dataset{server: s, settledErr: s.Flush(l.Ctx), from: l.Began, to: l.Began}
	return l.ask(b, b.tempo("/api/v2/search/tags", manyNames, func(_ int, v url.Values) { v.Del("start"); v.Del("end"); v.Set("scope", "span") },
		func(body []byte) (int, error) { return bytes.Count(body, []byte(`"app.name.`)), nil }))
}

func binary8(n uint64) []byte {
	return []byte{byte(n >> 56), byte(n >> 48), byte(n >> 40), byte(n >> 32), byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}
}
