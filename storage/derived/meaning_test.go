package derived

import (
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// meant returns the facts of one span, after a batch has given the same.
func meant(t *testing.T, kind ptrace.SpanKind, attributes attrs, change func(ptrace.Span)) Facts {
	t.Helper()
	all := newSpans()
	span := all.add(t, "a span", attributes, nil)
	span.SetKind(kind)
	if change != nil {
		change(span)
	}
	return all.facts(t, nil)[0]
}

func withError(message string) func(ptrace.Span) {
	return func(s ptrace.Span) {
		s.Status().SetCode(ptrace.StatusCodeError)
		s.Status().SetMessage(message)
	}
}

func TestOutcomes(t *testing.T) {
	const (
		server = ptrace.SpanKindServer
		client = ptrace.SpanKindClient
		http   = "http.response.status_code"
		grpc   = "rpc.grpc.status_code"
	)
	markedOK := func(s ptrace.Span) { s.Status().SetCode(ptrace.StatusCodeOk) }
	for name, c := range map[string]struct {
		kind       ptrace.SpanKind
		attributes attrs
		change     func(ptrace.Span)
		want       Outcome
		code       Code
	}{
		"a call that its process times out": {client, attrs{grpc: 1}, withError("Deadline passed"), OutcomeFailed, 1},
		"a cancelled call":                  {client, attrs{grpc: 1}, withError("stopped"), OutcomeCancelled, 1},
		"a server whose deadline passes":    {server, attrs{grpc: 1}, withError("deadline"), OutcomeCancelled, 1},
		"499":                               {server, attrs{http: 499}, withError(""), OutcomeCancelled, 499},
		"DC among other flags":              {server, attrs{"response_flags": "UC,DC", "http.status_code": "503"}, nil, OutcomeCancelled, 503},
		"a fault of gRPC beside 200":        {server, attrs{http: 200, "grpc.status_code": "14"}, nil, OutcomeFailed, 14},
		"a fault of gRPC by its name":       {server, attrs{"rpc.response.status_code": "DATA_LOSS"}, nil, OutcomeFailed, 15},
		"a refusal of Connect":              {server, attrs{"rpc.connect_rpc.error_code": "not_found"}, withError(""), OutcomeRefused, 5},
		"a refusal of gRPC beside 503":      {server, attrs{http: 503, grpc: 8}, nil, OutcomeRefused, 8},
		"a code of JSON-RPC":                {server, attrs{"rpc.response.status_code": "-32603"}, withError(""), OutcomeFailed, 0},
		"500 that is marked ok":             {server, attrs{http: 500.0}, markedOK, OutcomeFailed, 500},
		"404 that is marked as an error":    {client, attrs{"http.status_code": " 404"}, withError(""), OutcomeRefused, 404},
		"a deliberate error beside 200":     {server, attrs{http: 200}, withError("no stock"), OutcomeFailed, 0},
		"a redirect":                        {server, attrs{http: 302}, nil, OutcomeOK, 302},
		"a cached page":                     {server, attrs{http: 304}, nil, OutcomeOK, 0},
		"no code":                           {server, attrs{"http.method": "GET"}, nil, OutcomeUnknown, 0},
		"the code 0":                        {server, attrs{"http.method": "GET", "http.status_code": "0"}, nil, OutcomeUnknown, 0},
		"a client without a code":           {client, attrs{"http.method": "GET"}, nil, OutcomeOK, 0},
		"a status that is no code of HTTP":  {server, attrs{"status": 500}, nil, OutcomeOK, 0},
		"a closed connection beside 500":    {client, attrs{"canceled": "true", "component": "proxy", http: 500}, nil, OutcomeFailed, 500},
		"any server's broken socket":        {server, attrs{"error.type": "java.net.SocketException"}, withError(""), OutcomeFailed, 0},
		"a small code of JSON-RPC":          {server, attrs{"rpc.system.name": "jsonrpc", "rpc.response.status_code": "1"}, withError(""), OutcomeFailed, 0},
	} {
		if got := meant(t, c.kind, c.attributes, c.change); got.Outcome() != c.want || got.Code() != c.code {
			t.Errorf("%s: got %s and %d, want %s and %d", name, got.Outcome(), got.Code(), c.want, c.code)
		}
	}
}

func TestOutcomesOfBatchesAreThoseOfSpans(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	choices := []struct {
		key    string
		values []any
	}{
		{"http.response.status_code", []any{200, 0, 302, 304, 404, 499, 503, 700}},
		{"http.status_code", []any{"200", "0", "499", 500}},
		{"rpc.grpc.status_code", []any{0, 1, 5, 14, 99}},
		{"grpc.status_code", []any{"0", "1", "13"}},
		{"http.request.method", []any{"GET", ""}},
		{"http.method", []any{"POST"}},
		{"http.route", []any{"/cart"}},
		{"messaging.operation.type", []any{"process"}},
		{"response_flags", []any{"-", "DC"}},
		{"error.type", []any{"Timeout"}},
	}
	all := newSpans()
	for range 2000 {
		attributes := attrs{}
		for _, c := range choices {
			if rng.IntN(4) == 0 {
				attributes[c.key] = c.values[rng.IntN(len(c.values))]
			}
		}
		span := all.add(t, "a span", attributes, attrs{"telemetry.sdk.language": "go"})
		span.SetKind(ptrace.SpanKind(rng.IntN(6)))
		span.SetParentSpanID(pcommon.SpanID{byte(rng.IntN(2))})
		if rng.IntN(3) == 0 {
			withError([]string{"", "context canceled", "deadline: context canceled"}[rng.IntN(3)])(span)
		}
	}
	all.facts(t, nil)
}

func TestOutcomesNeedFewKinds(t *testing.T) {
	const route = "Internal GET | http.route=/cart | http.request.method=GET"
	for line, reads := range map[string]bool{route + " | http.response.status_code=500": false, route: true} {
		b, _ := spansOfLines(t, line).batch(t)
		_, err := ReadOutcomes(t.Context(), refusingBatch{b, []string{"http.route"}})
		if (err != nil) != reads {
			t.Errorf("%s: %v", line, err)
		}
	}
}

// The attributes are those of an attempt that Envoy's circuit breaker has refused.
func TestUnansweredAttemptsOfEnvoy(t *testing.T) {
	for _, c := range []struct {
		key, value string
		want       Outcome
	}{
		{"response_flags", "UO", OutcomeFailed},
		{"response_flags", "UF,URX", OutcomeFailed},
		{"response_flags", "DC", OutcomeCancelled},
		{"response_flags", "DR", OutcomeCancelled},
		{"canceled", "true", OutcomeCancelled},
		{"http.status_code", "200", OutcomeOK},
		{"error", "false", OutcomeOK},
		{"component", "other", OutcomeOK},
	} {
		sent := attrs{"error": "true", "component": "proxy", "http.status_code": "0", "response_flags": "UO"}
		sent[c.key] = c.value
		name := func(s ptrace.Span) { s.SetName("router outbound|9080|v2|cart.shop.svc.cluster.local egress") }
		if got := meant(t, ptrace.SpanKindClient, sent, name).Outcome(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestOnlyAwaitedWorkIsCancelled(t *testing.T) {
	for _, c := range []struct {
		kind      ptrace.SpanKind
		hasParent bool
		want      Outcome
	}{
		{ptrace.SpanKindServer, false, OutcomeCancelled},
		{ptrace.SpanKindInternal, true, OutcomeCancelled},
		{ptrace.SpanKindInternal, false, OutcomeFailed},
		{ptrace.SpanKindConsumer, true, OutcomeFailed},
	} {
		all := newSpans()
		span := all.add(t, "a span", nil, attrs{"telemetry.sdk.language": "go"})
		span.SetKind(c.kind)
		withError("save order: context canceled")(span)
		span.SetParentSpanID(pcommon.SpanID{})
		if c.hasParent {
			span.SetParentSpanID(pcommon.SpanID{1})
		}
		if got := all.facts(t, nil)[0].Outcome(); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestClassesByMeaning(t *testing.T) {
	const browser = "Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0"
	events := []any{"text/event-stream; charset=utf-8"}
	for name, c := range map[string]struct {
		kind       ptrace.SpanKind
		attributes attrs
		want       Class
	}{
		"a browser's page":       {ptrace.SpanKindServer, attrs{"url.path": "/metrics", "user_agent.original": browser}, ClassCall},
		"a monitor's check":      {ptrace.SpanKindServer, attrs{"url.path": "/health", "user_agent.original": "Mozilla/5.0+(UptimeRobot/2.0)"}, ClassProbe},
		"a WebSocket":            {ptrace.SpanKindServer, attrs{"http.status_code": 101}, ClassStream},
		"a WebSocket of Python":  {ptrace.SpanKindServer, attrs{"http.scheme": "ws", "http.status_code": 200}, ClassStream},
		"a refused WebSocket":    {ptrace.SpanKindServer, attrs{"http.scheme": "ws", "http.status_code": 403}, ClassCall},
		"server-sent events":     {ptrace.SpanKindServer, attrs{"http.method": "GET", "http.response.header.content-type": events}, ClassStream},
		"an answer in events":    {ptrace.SpanKindServer, attrs{"http.method": "POST", "http.response.header.content-type": events}, ClassCall},
		"an internal delivery":   {ptrace.SpanKindInternal, attrs{"messaging.operation.type": "process"}, ClassMessage},
		"a delivery as a client": {ptrace.SpanKindClient, attrs{"messaging.operation": "deliver"}, ClassMessage},
		"an internal request":    {ptrace.SpanKindInternal, attrs{"http.route": "/a", "http.request.method": "GET"}, ClassCall},
	} {
		if got := ClassOf(meant(t, c.kind, c.attributes, nil), int32(c.kind), false); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestCatchAllsKeepNames(t *testing.T) {
	for _, route := range []string{"/{proxy+}", "/[[...slug]]", "/<rest..>", "/<rest:path>", "/$rest<.+>", "/(:any)", "/{*rest}", "/**", "/$", "/{rest:.+}", "/{rest: .+}", "/{catchall:.+}", "/{targetUrl:.+}", "$default", "/$default"} {
		span := newSpans().add(t, "GET /pricing", attrs{"http.route": route}, nil)
		if got := SpanOperation(nil, span); got != "GET /pricing" {
			t.Errorf("the route %s gives %q", route, got)
		}
	}
	for _, route := range []string{"/users/{name:[a-z]+}", "/users/{company:.+}"} {
		span := newSpans().add(t, "GET /users/ann", attrs{"http.route": route}, nil)
		if got := SpanOperation(nil, span); got != "GET "+route {
			t.Errorf("%s is taken for a catch-all: %q", route, got)
		}
	}
}

// SpanOperation has no scope and no resource, and redaction knows only by span names where a row may apply.
func TestDialectsThatNameTestOnlyTheSpan(t *testing.T) {
	isName := func(test dialect.Test) bool { return test.Field.Of == storage.OfName }
	isOutside := func(test dialect.Test) bool {
		return test.Field.Of == storage.OfResource || test.Field.Of == storage.OfScopeName
	}
	for _, d := range namingDialects {
		if !slices.ContainsFunc(d.When, isName) || slices.ContainsFunc(d.When, isOutside) {
			t.Errorf("%q must test the name, and nothing outside the span", d.Library)
		}
	}
}

// SystemTerms can write only some tests in TraceQL.
func TestDialectsThatNameASystemHaveConditions(t *testing.T) {
	known := []storage.FieldOf{storage.OfSpan, storage.OfName, storage.OfScopeName, storage.OfKind, storage.OfParentID}
	for d := range dialect.Current().Giving(storage.Field{Of: storage.OfSpan, Key: "messaging.system"}) {
		for _, test := range d.When {
			if test.Not || !slices.Contains(known, test.Field.Of) {
				t.Errorf("%q has the test %+v", d.Library, test)
			}
		}
	}
}

// StageCondition can write only some tests in TraceQL.
func TestDialectsThatStageHaveConditions(t *testing.T) {
	for _, d := range stagingDialects {
		for _, test := range d.When {
			isPresence := test.Field.Of == storage.OfSpan && len(test.Values) == 0
			isKnown := isPresence || test.Field.Of == storage.OfName || test.Field.Of == storage.OfStatus
			if !isKnown || test.Not || d.stage == NoStage {
				t.Errorf("%q has the test %+v and the stage %q", d.Library, test, d.stage)
			}
		}
	}
}
