package clewapi_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// The traffic of a shop lasts for shopMinutes from shopStart.
var shopStart = time.Date(2024, 5, 6, 10, 0, 0, 0, time.UTC)

const shopMinutes = 40

// shop describes the traces of one environment: web calls pay, which asks a database or a language model, and
// sends some messages to mail.
type shop struct {
	environment string // as TraceQL names it
	resource    spans.Attributes
	// From these minutes on, pay has version 2, and is slow and fails.
	deployed, broken int
	perMinute        int
	firstTrace       uint64
}

// parameter returns the value that selects the shop's environment in the API.
func (s *shop) parameter() string { return cmp.Or(s.environment, "<none>") }

// tenant returns the tenant that has only this shop's traces.
func (s *shop) tenant() tenant.ID { return tenant.ID(fmt.Sprint("only-", s.firstTrace)) }

// add adds the traces of some minutes to all batches.
func (s *shop) add(rng *rand.Rand, from, to int, batches ...*spans.Batch) {
	for n := from * s.perMinute; n < to*s.perMinute; n++ {
		minute := n / s.perMinute
		failed := rng.IntN(40) == 0
		took := time.Duration(20+rng.IntN(10)) * time.Millisecond
		if minute >= s.broken {
			failed = n%2 == 0
			took *= 10
		}
		web := spans.Span{Trace: spans.TraceID(s.firstTrace + uint64(n)), ID: spans.ID(1), Service: "web", Version: "7", Name: "GET /cart",
			Kind: ptrace.SpanKindServer, Status: spans.ErrorIf(failed), Resource: maps.Clone(s.resource), Duration: took + 3*time.Millisecond,
			Start:      shopStart.Add(time.Duration(minute)*time.Minute + time.Duration(1+rng.IntN(58_000))*time.Millisecond),
			Attributes: spans.Attributes{"user": fmt.Sprint("user-", n%7), fmt.Sprint("only.", s.firstTrace): true}}
		if s.perMinute%2 == 1 {
			web.TraceState = "ot=th:8"
		}
		child := func(of spans.Span, id uint64, name string, kind ptrace.SpanKind, attributes spans.Attributes) spans.Span {
			of.Parent, of.ID, of.Name, of.Kind, of.Attributes = of.ID, spans.ID(id), name, kind, attributes
			of.Start, of.Duration = of.Start.Add(time.Millisecond), of.Duration-2*time.Millisecond
			return of
		}
		call := child(web, 2, "POST", ptrace.SpanKindClient, spans.Attributes{"server.address": "pay"})
		pay := child(call, 3, fmt.Sprint("POST /charge/", 1000+n), ptrace.SpanKindServer, nil)
		pay.Service, pay.Version = "pay", "1"
		if minute >= s.deployed {
			pay.Version = "2"
		}
		last := child(pay, 4, "SELECT", ptrace.SpanKindClient, spans.Attributes{"db.system": "postgresql", "db.name": "bank",
			"db.statement": fmt.Sprintf("SELECT * FROM accounts WHERE id = %d", n)})
		if n%4 == 1 {
			last = child(pay, 4, "chat", ptrace.SpanKindClient, spans.Attributes{"gen_ai.operation.name": "chat", "gen_ai.request.model": "m",
				"gen_ai.conversation.id": fmt.Sprint("talk-", minute), "gen_ai.usage.input_tokens": 10 + rng.IntN(90), "gen_ai.usage.output_tokens": 5})
		}
		if failed {
			last.Message = "connection refused"
		}
		all := []spans.Span{web, call, pay, last}
		if n%4 == 0 {
			pool := child(pay, 5, "pg-pool.connect", ptrace.SpanKindClient, spans.Attributes{"db.system": "postgresql", "db.name": "bank"})
			all = append(all, pool, child(pool, 6, "tcp.connect", ptrace.SpanKindInternal, spans.Attributes{"server.address": "db"}))
		}
		for _, b := range batches {
			for _, span := range all {
				b.Join(span)
			}
		}
		if n%3 == 0 {
			lag := time.Duration(1+rng.IntN(300)) * time.Millisecond
			addMessage(child(pay, 7, "send receipts", ptrace.SpanKindProducer, nil), lag, n%2 == 0, batches)
		}
	}
}

// addMessage adds a producer's span and its consumer, which is its child or has only a link to it.
func addMessage(producer spans.Span, lag time.Duration, linked bool, batches []*spans.Batch) {
	producer.Status = ptrace.StatusCodeUnset
	producer.Attributes = spans.Attributes{"messaging.system": "kafka", "messaging.destination.name": "receipts"}
	consumer := producer
	consumer.Service, consumer.Name, consumer.Kind = "mail", "process receipts", ptrace.SpanKindConsumer
	consumer.ID, consumer.Parent, consumer.Start = spans.ID(8), producer.ID, producer.Start.Add(producer.Duration+lag)
	if linked {
		consumer.Trace[0]++
		consumer.Parent = spans.ID(0)
	}
	for _, b := range batches {
		b.Join(producer)
		added := b.Join(consumer)
		if linked {
			link := added.Links().AppendEmpty()
			link.SetTraceID(producer.Trace)
			link.SetSpanID(producer.ID)
		}
	}
}

// shopAPI serves Clew's API and Tempo's for all tenants of a lab.
type shopAPI struct {
	t *testing.T
	http.Handler
	// thinned lets ask accept answers that are estimated from the traces that retention rules have kept.
	thinned bool
}

// newShopAPI names environments by an attribute, or by the default ones if that is empty.
func newShopAPI(t *testing.T, l *lab.Lab, attribute string) shopAPI {
	cfg := limits.DefaultConfig()
	cfg.Metrics.EnvironmentAttribute = attribute
	source, err := limits.New(cfg, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return shopAPIOver(t, l.NewQuerier(querier.DefaultConfig(), querier.Options{Limits: source}), source)
}

func shopAPIOver(t *testing.T, q frontend.FullQuerier, source *limits.Source) shopAPI {
	o := frontend.Options{Multitenancy: true, Limits: source}
	q = frontend.WithLimits(q, o)
	o.Own = clewapi.New(frontend.DefaultConfig(), q, o, clewapi.Usage(nil)...)
	return shopAPI{t: t, Handler: tempoapi.New(frontend.DefaultConfig(), q, q, o)}
}

// get asks for a path with unescaped parameters, in the time of a shop's traffic.
func (a shopAPI) get(id tenant.ID, request, environment string) *httptest.ResponseRecorder {
	path, parameters, _ := strings.Cut(request, "?")
	v := url.Values{"start": {fmt.Sprint(shopStart.Unix())}, "end": {fmt.Sprint(shopStart.Unix() + 60*shopMinutes)}, "environment": {environment}}
	for pair := range strings.SplitSeq(parameters, ";") {
		name, value, _ := strings.Cut(pair, "=")
		v.Set(name, value)
	}
	v.Del("")
	r, w := httptest.NewRequestWithContext(a.t.Context(), "GET", path+"?"+v.Encode(), nil), httptest.NewRecorder()
	r.Header.Set(tenant.Header, string(id))
	a.ServeHTTP(w, r)
	return w
}

// ask is get for a complete answer.
func (a shopAPI) ask(id tenant.ID, request, environment string) (answer map[string]any) {
	a.t.Helper()
	w := a.get(id, request, environment)
	err := json.Unmarshal(w.Body.Bytes(), &answer)
	gap, _ := answer["incomplete"].(string)
	isExpected := gap == "" || a.thinned && strings.HasPrefix(gap, "estimated answer: retention rules")
	if err != nil || w.Code != http.StatusOK || !isExpected {
		a.t.Fatalf("tenant %s, environment %q, %s: status %d, %s", id, environment, request, w.Code, w.Body)
	}
	return answer
}
