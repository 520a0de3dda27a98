package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
)

// recordedProgram asks Clew's API about the recording of a program.
type recordedProgram struct {
	*testing.T
	process *harness.Process
	name    string
	end     time.Time
}

func sendProgram(t *testing.T, p *harness.Process, name string) recordedProgram {
	end := time.Now().Truncate(time.Minute)
	sendRecording(t, filepath.Join(programsFolder, name, "spans.jsonl.xz"), "http://"+p.OTLPHTTP+"/v1/traces", end)
	return recordedProgram{t, p, name, end}
}

func (r recordedProgram) truth() map[string]serviceTruth {
	var truth struct{ Services map[string]serviceTruth }
	text, err := os.ReadFile(filepath.Join(programsFolder, r.name, "truth.json"))
	if err := errors.Join(err, json.Unmarshal(text, &truth)); err != nil {
		r.Fatal(err)
	}
	return truth.Services
}

func (r recordedProgram) get(route string, into any) {
	r.Helper()
	address := fmt.Sprintf("http://%s/api/clew/%s&start=%d&end=%d", r.process.Jaeger, route, r.end.Add(-time.Hour).UnixMicro(), r.end.UnixMicro())
	_, body := harness.Get(r.T, address, "X-Scope-OrgID", r.name)
	var refusal struct{ Errors any }
	if err := errors.Join(json.Unmarshal(body, into), json.Unmarshal(body, &refusal)); err != nil || refusal.Errors != nil {
		r.Fatalf("%s: %v: %.300s", route, err, body)
	}
}

// grouped returns how many requests of a service Errors has for an outcome. It checks that each group leads to its spans.
func (r recordedProgram) grouped(service, outcome string) int {
	r.Helper()
	selection := "role=request&service=" + url.QueryEscape(service) + "&outcome=" + outcome
	var found struct {
		Spans  int
		Groups []struct {
			ID, Query string
			Count     int
		}
	}
	r.get("errors?"+selection, &found)
	for _, g := range found.Groups {
		var members, selected struct{ Spans int }
		r.get("spans?"+selection+"&group="+g.ID, &members)
		r.get("spans?q="+url.QueryEscape(g.Query), &selected)
		if members.Spans != g.Count || selected.Spans < g.Count {
			r.Errorf("%s: a group of %d has %d members, and %s selects %d", r.name, g.Count, members.Spans, g.Query, selected.Spans)
		}
	}
	return found.Spans
}

// listed counts the traces that begin in a service by their outcomes. It checks each against the outcomes of its spans.
func (r recordedProgram) listed(service string) map[string]int {
	r.Helper()
	var found struct {
		Traces []struct {
			TraceID string
			Errors  int
			Match   struct{ SpanID string }
			Outcome struct{ Outcome string }
		}
	}
	r.get("search?limit=500&outcomes=true&role=request&service="+url.QueryEscape(service)+"&q="+url.QueryEscape("{ nestedSetParent < 0 }"), &found)
	counts := map[string]int{}
	for _, listed := range found.Traces {
		var page struct {
			Spans []struct{ SpanID, Outcome string }
		}
		r.get("outcomes?trace="+listed.TraceID, &page)
		ofRoot := "ok"
		failed := 0
		for _, s := range page.Spans {
			if s.SpanID == listed.Match.SpanID {
				ofRoot = s.Outcome
			}
			if s.Outcome == "failed" {
				failed++
			}
		}
		if ofRoot != listed.Outcome.Outcome || failed != listed.Errors {
			r.Errorf("%s: the list has %+v, and the trace has %+v", r.name, listed, page.Spans)
		}
		counts[ofRoot]++
	}
	return counts
}

// TestErrorsOfRealPrograms takes the programs whose spans have a misleading status.
func TestErrorsOfRealPrograms(t *testing.T) {
	t.Parallel()
	p := harness.Start(t, t.TempDir(), "--set", "multitenancy=true")
	var programs []recordedProgram
	for _, name := range []string{"django-wsgi", "spring-boot3-micrometer-otlp", "axum-conventions", "grpcio"} {
		programs = append(programs, sendProgram(t, p, name))
	}
	for _, place := range []string{"live", "blocks"} {
		for _, r := range programs {
			for service, want := range r.truth() {
				if got := r.grouped(service, "failed"); !slices.Contains(want.Failed, got) {
					t.Errorf("%s: Errors has %d requests of %s in %s, want %v", place, got, service, r.name, want.Failed)
				}
				if got := r.grouped(service, "refused"); want.Refused != nil && !slices.Contains(want.Refused, got) {
					t.Errorf("%s: Errors has %d refusals of %s in %s, want %v", place, got, service, r.name, want.Refused)
				}
				r.listed(service)
			}
		}
		p.Flush(t)
	}
}

// By the driver, 5 of Django's requests have failed, 2 of them in /busy/. All 4 requests for /staff/ get 403.
func TestErrorsFollowTheTenantsOutcomes(t *testing.T) {
	t.Parallel()
	const rules = `["library | *staff* | 403 => failed", "*busy* | failed => cancelled"]`
	p := harness.Start(t, t.TempDir(), "--set", "multitenancy=true", "--set", "limits.metrics.outcomes="+rules)
	r := sendProgram(t, p, "django-wsgi")
	listed := r.listed("library")
	for outcome, want := range map[string]int{"failed": 5 - 2 + 4, "cancelled": 2} {
		if grouped := r.grouped("library", outcome); grouped != want || listed[outcome] != want {
			t.Errorf("%d requests are %s in Errors, and %d in the list, want %d", grouped, outcome, listed[outcome], want)
		}
	}
}

// provoked is a failure that a program's source or its driver causes.
type provoked struct {
	// service is where it arises.
	service string
	// words has parts of its code, type, message and root cause, separated by "|". The last one is also in the list of traces.
	words string
	// place ends the function or the file that throws, if the spans have a stack trace.
	place string
}

var (
	ofShop = []provoked{
		{"orders", "IllegalStateException|NumberFormatException|cannot total order", "Ledger.read"},
		{"orders", "NoSuchElementException|No value present", "Ledger.address"},
		{"orders", "NoSuchElementException|No value present", "Ledger.read"},
		{"orders", "PSQLException|duplicate key", "Ledger.place"},
		{"orders", "IllegalStateException|expiry is locked", "Orders.expire"},
		{"mailer", "IllegalStateException|cannot render the receipt", "Mailer.receipt"},
		{"orders", "HTTP 503|", ""},
		{"stock", "HTTP 500|", ""},
	}
	ofTickets = []provoked{
		{"tickets", "PSQLException|division by zero", "Tickets.ticket"},
		{"tickets", "IllegalStateException|has no show", "Tickets.ticket"},
		{"tickets", "UnsupportedOperationException|printer is off", "Tickets.ticket"},
		{"tickets", "IllegalStateException|sweep is locked", "Jobs.sweep"},
		{"seats", "IllegalStateException|no plan", "SeatsService.hold"},
		{"seats", "gRPC INTERNAL|", ""},
	}
	ofAxum = []provoked{
		{"stock", "pool timed out while loading item", "main.rs"},
		{"stock", "has an invalid price", "main.rs"},
		{"kiosk", "index out of bounds", ""},
	}
	ofFastAPI = []provoked{
		{"api", "ZeroDivisionError|division by zero", "user"},
		{"api", "KeyError|'price'|TaskGroup", "load_price"},
		{"api", "TimeoutError|the stock service is slow|TaskGroup", "load_stock"},
		{"api", "ConnectionError|the mail server is down", "send_receipt"},
		{"api", "HTTP 503|", ""},
	}
	ofResolvers = []provoked{
		{"shop", "report store is closed", ""},
		{"shop", "review index is corrupt", ""},
		{"shop", "no price list", ""},
		ofPayments,
	}
	ofPayments  = provoked{"payments", "HTTP 503|", ""}
	ofMails     = []provoked{{"worker", "the provider answered 503", ""}}
	ofSignups   = []provoked{{"shop", "duplicate key", ""}}
	ofPgSignups = []provoked{{"shop", "PostgreSQL error of type", ""}} // Node's instrumentation leaves the cause out of the exception
	meshTimeout = provoked{"productpage", "HTTP 504|timed out (UT)", ""}
	ofMesh      = []provoked{
		{"productpage", "HTTP 503|circuit breaker", ""},
		{"productpage", "HTTP 503|no healthy instance", ""},
		meshTimeout,
		{"details", "HTTP 503|could not connect", ""},
		{"details", "HTTP 500|", ""},
		{"ratings", "gRPC UNAVAILABLE|could not connect", ""},
		{"ratings", "gRPC INTERNAL|", ""},
	}
)

// provokedIn follows the sources. For the programs without any, it follows what their exceptions and drivers say.
var provokedIn = map[string][]provoked{
	"agent-hibernate-kafka": append(slices.Clip(ofShop),
		provoked{"orders", "LedgerException|NumberFormatException|cannot read order", "Ledger.read"},
		provoked{"stock", "LedgerException|no shelf", "Stock.level"}),
	"spring-boot3-micrometer-otlp":  ofShop,
	"spring-boot4-otel-conventions": ofShop,
	"quarkus":                       ofTickets,
	"quarkus-one-port":              ofTickets,
	"agent-webflux-grpc": {
		{"pricer", "gRPC UNKNOWN|IllegalStateException|no book", "Pricer.get"},
		{"pricer", "gRPC INTERNAL|", ""},
		{"quotes", "gRPC DEADLINE_EXCEEDED|", ""},
		{"quotes", "HTTP 503|", ""},
	},
	"agent-javalin-vertx": {
		{"seats", "IllegalStateException|no plan", "Seats.java"},
		{"tickets", "PSQLException|old_holds", "Tickets.java"},
		{"seats", "HTTP 503|", ""},
	},
	"axum-conventions": ofAxum,
	"axum-plain":       ofAxum,
	"celery":           {{"worker", "ValueError|has no address", "mail"}, {"worker", "ConnectionError|the bank is unreachable", "charge"}},
	"django-wsgi":      {{"library", "ZeroDivisionError|division by zero", "price"}, {"library", "HTTP 503|", ""}},
	"fastapi":          ofFastAPI,
	"fastapi-python-m": ofFastAPI,
	"flask": {
		{"store", "CheckoutError|KeyError|the checkout failed", "checkout"},
		{"store", "CheckoutError|ValueError|the checkout failed", "checkout"},
		{"store", "KeyError|'bob'", "user"},
		{"store", "UniqueViolation|duplicate key", ""},
		{"store", "ConnectionRefusedError|Max retries exceeded", ""},
		{"store", "HTTP 503|", ""},
	},
	"grpcio":                          {{"stock", "RuntimeError|the index is damaged", "get"}, {"stock", "gRPC INTERNAL|no such item", "get"}},
	"models-openinference":            {{"assistant", "HTTP 503|", ""}},
	"models-openllmetry":              {{"assistant", "HTTP 503|", ""}},
	"models-otel":                     {{"assistant", "HTTP 503|", ""}},
	"envoy-sidecars-only":             ofMesh,
	"envoy-sidecars-and-sdk":          append(slices.Clip(ofMesh[:4]), provoked{"productpage", "HTTP 503|injected a fault", ""}),
	"envoy-zipkin":                    append(slices.Clip(ofMesh), provoked{"ratings", "gRPC DATA_LOSS|no ratings", ""}),
	"envoy-gateway-with-client-spans": {{"istio-ingressgateway", "HTTP 503|circuit breaker", ""}, {"details", "HTTP 500|", ""}},
	"echo-chi":                        {{"library", "pq.Error|invalid input syntax", ""}, {"ratings", "HTTP 503|", ""}, {"ratings", "HTTP 500|", ""}},
	"fastify-koa":                     {{"cart", "TypeError|reading 'items'", "fastify.js"}, {"pricing", "RangeError|No currency", "koa.js"}},
	"hono-lambda":                     {{"books", "Error|the stock is inconsistent", "app.js"}},
	"gin-grpc":                        {{"trips", "entry in nil map", ""}, {"places", "gRPC UNAVAILABLE|index is loading", ""}},
	"hapi-aiohttp":                    {{"hapi", "Error|boom", "hapi.js"}, {"aio", "ValueError|boom", "boom"}},
	"nestjs-pg":                       {{"orders", "TypeError|reading 'name'", "OrdersController.invoice"}, {"orders", "Payments are paused", "OrdersController.pay"}},
	"tornado-falcon":                  {{"chat", "KeyError|'room'", "get"}, {"profiles", "HTTP 503|", ""}},

	"apollo-traefik":       ofResolvers,
	"strawberry":           ofResolvers,
	"gqlgen":               ofResolvers,
	"spring-graphql":       ofResolvers,
	"spring-graphql-agent": {{"shop", "INTERNAL_ERROR", ""}, ofPayments}, // Spring hides the exception from the agent

	"bullmq":           ofMails,
	"bullmq-5":         ofMails,
	"bullmq-appsignal": ofMails,
	"dramatiq":         ofMails,
	"river":            ofMails,
	"river-links":      ofMails,
	"rq":               ofMails,

	"gorm-otelsql":       ofSignups,
	"knex-pg":            ofPgSignups,
	"prisma-pg":          ofPgSignups,
	"sqlalchemy-psycopg": ofSignups,
	"typeorm-pg":         ofPgSignups,
}

// refusedIn has the exceptions by which the inner spans of some programs refuse a request, and the codes of calls that were
// refused, although their callers mark them as errors.
var refusedIn = map[string][]string{
	"apollo-traefik":                {"card declined", "quantity must be positive"},
	"strawberry":                    {"card declined", "quantity must be positive"},
	"spring-graphql-agent":          {"card declined", "quantity must be positive"},
	"spring-boot4-otel-conventions": {"HTTP 404|"},
	"agent-hibernate-kafka":         {"HTTP 404|"},
	"agent-webflux-grpc":            {"gRPC NOT_FOUND|"},
	"axum-conventions":              {"HTTP 404|"},
	"axum-plain":                    {"HTTP 404|"},
	"envoy-sidecars-only":           {"HTTP 403|", "HTTP 404|no route"},
	"flask":                         {"HTTP 404|"},
	"hapi-aiohttp":                  {"Too Many Requests", "Unauthorized", "Not Found"},
	"nestjs-pg":                     {"NotFoundException", "ThrottlerException", "UnauthorizedException", "BadRequestException"},
	"fastify-koa":                   {"No such cart", "No such product", "ForbiddenError"},
	"spring-boot3-micrometer-otlp":  {"BadCredentialsException", "AccessDeniedException", "HTTP 404|"},
}

// repeatedIn has the types of the exceptions that loggers repeat in another form.
var repeatedIn = map[string]string{"agent-hibernate-kafka": "java.lang.NumberFormatException", "flask": "IntegrityError"}

type shownGroup struct {
	Code, Type, Message string
	Count               int
	Cause               struct{ Type, Message string }
	Place               struct{ Function, File string }
	Services            []struct{ Service string }
	EchoOf              []struct{ Count int }
	Exception, Logged   bool
	Example             struct{ Trace, Span, Message string }
}

func (g *shownGroup) says(words string) bool {
	text := strings.Join([]string{g.Code, g.Type, g.Message, g.Cause.Type, g.Cause.Message}, "\n")
	return !slices.ContainsFunc(strings.Split(words, "|"), func(word string) bool { return !strings.Contains(text, word) })
}

// arisen returns the number of its errors that are not propagated.
func (g *shownGroup) arisen() int {
	n := g.Count
	for _, echo := range g.EchoOf {
		n -= echo.Count
	}
	return n
}

func (g *shownGroup) isOriginOf(want provoked) bool {
	isInService := slices.ContainsFunc(g.Services, func(s struct{ Service string }) bool { return s.Service == want.service })
	isAtPlace := strings.HasSuffix(g.Place.Function, want.place) || strings.HasSuffix(g.Place.File, want.place)
	return g.arisen() > 0 && isInService && isAtPlace && g.says(want.words)
}

func (r recordedProgram) groups(params string) []*shownGroup {
	r.Helper()
	var found struct{ Groups, Probes []*shownGroup }
	r.get("errors?before=0s&"+params, &found)
	return append(found.Groups, found.Probes...)
}

// checkProvoked compares Errors and the list of traces with provokedIn.
func (r recordedProgram) checkProvoked() {
	groups := r.groups("echoes=true")
	type listed struct {
		Outcome struct {
			Origin struct{ Service, Message string }
		}
	}
	var list struct{ Traces []listed }
	r.get("search?outcomes=true&limit=1000&q="+url.QueryEscape(`{ span:outcome = "failed" }`), &list)
	for _, want := range provokedIn[r.name] {
		if !slices.ContainsFunc(groups, func(g *shownGroup) bool { return g.isOriginOf(want) }) {
			r.Errorf("%s: no group is the origin of %+v", r.name, want)
		}
		message := want.words[strings.LastIndexByte(want.words, '|')+1:]
		service := want.service
		if want == meshTimeout {
			service = "details" // a list names the callee that was too slow
		}
		tellsIt := func(l listed) bool {
			return strings.HasPrefix(l.Outcome.Origin.Service, service) && strings.Contains(l.Outcome.Origin.Message, message)
		}
		isOneTrace := r.name == "fastapi-python-m"
		if message != "" && !isOneTrace && !slices.ContainsFunc(list.Traces, tellsIt) {
			r.Errorf("%s: no listed trace has the origin %+v", r.name, want)
		}
	}
	for _, g := range groups {
		if g.Type == "jakarta.servlet.ServletException" && g.arisen() > 0 {
			r.Errorf("%s: the servlet's wrapper is an origin: %+v", r.name, g)
		}
	}
	r.checkSpanDetails(groups)
	if typ := repeatedIn[r.name]; typ != "" && slices.ContainsFunc(groups, func(g *shownGroup) bool { return g.Type == typ }) {
		r.Errorf("%s: the logged %s is a second error", r.name, typ)
	}
	refusals := r.groups("outcome=refused")
	for _, words := range refusedIn[r.name] {
		says := func(g *shownGroup) bool { return g.says(words) }
		if slices.ContainsFunc(groups, says) || !slices.ContainsFunc(refusals, says) {
			r.Errorf("%s: %s is not only among the refusals", r.name, words)
		}
	}
}

// checkSpanDetails checks that the trace page gets the root causes, and the words of Envoy and of Rust.
func (r recordedProgram) checkSpanDetails(groups []*shownGroup) {
	for _, g := range groups {
		hasWords := !g.Exception && (strings.HasPrefix(r.name, "axum") || strings.HasSuffix(g.Message, "(UO)"))
		if !hasWords && (g.Cause.Type == "" || g.Logged) {
			continue
		}
		type ended struct{ SpanID, Words, Cause string }
		var page struct{ Spans []ended }
		r.get("outcomes?trace="+g.Example.Trace, &page)
		isTold := func(s ended) bool {
			return s.SpanID == g.Example.Span && strings.HasPrefix(s.Cause, g.Cause.Type) && (!hasWords || s.Words == g.Example.Message)
		}
		if !slices.ContainsFunc(page.Spans, isTold) {
			r.Errorf("%s: the group is %+v, but the trace has %+v", r.name, g, page.Spans)
		}
	}
}

func TestProvokedFailuresOfRealPrograms(t *testing.T) {
	t.Parallel()
	truths, err := filepath.Glob(filepath.Join(programsFolder, "*", "truth.json"))
	if err != nil {
		t.Fatal(err)
	}
	p := harness.Start(t, t.TempDir(), "--set", "multitenancy=true")
	var programs []recordedProgram
	for _, file := range truths {
		folder := filepath.Dir(file)
		r := sendProgram(t, p, filepath.Base(folder))
		sendRecording(t, filepath.Join(folder, "zipkin.jsonl.xz"), "http://"+p.Address(t, "Zipkin spans, query API")+"/api/v2/spans", r.end)
		sendRecording(t, filepath.Join(folder, "logs.jsonl.xz"), "http://"+p.OTLPHTTP+"/v1/logs", r.end)
		if provokedIn[r.name] == nil {
			t.Errorf("add the failures of %s to provokedIn", r.name)
		}
		programs = append(programs, r)
	}
	for _, place := range []string{"live", "blocks"} {
		t.Run(place, func(t *testing.T) {
			for _, r := range programs {
				r.T = t
				r.checkProvoked()
			}
		})
		p.Flush(t)
	}
}
