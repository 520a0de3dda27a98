package instrumentation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const consumer, producer = ptrace.SpanKindConsumer, ptrace.SpanKindProducer

func fail(s *ptrace.Span) *ptrace.Span {
	s.Status().SetCode(ptrace.StatusCodeError)
	return s
}

func event(s *ptrace.Span, name string) { s.Events().AppendEmpty().SetName(name) }

// serve adds a request of pay. Its name is a method and a route.
func (s *site) serve(at time.Duration, name string, code int, more ...string) *ptrace.Span {
	method, route, _ := strings.Cut(name, " ")
	own := attrs("name="+name, "http.request.method="+method, "http.route="+route, "url.path="+route, fmt.Sprint("http.response.status_code=", code))
	return s.span(nil, "pay", server, at, 50*ms, append(own, more...)...)
}

// consume adds a run of pay that names its queue.
func (s *site) consume(at time.Duration, more ...string) *ptrace.Span {
	return s.span(nil, "pay", consumer, at, 50*ms, append(attrs("name=process mails", "messaging.destination.name=mails"), more...)...)
}

// call adds a call that takes 5 ms.
func (s *site) call(parent *ptrace.Span, at time.Duration, host string, code int) *ptrace.Span {
	return s.span(parent, "pay", client, at, 5*ms, "name=POST", "http.request.method=POST", "server.address="+host, fmt.Sprint("http.response.status_code=", code))
}

func (s *site) query(parent *ptrace.Span, service string, attributes ...string) *ptrace.Span {
	return s.span(parent, service, client, ms, 5*ms, append(attrs("name=SELECT"), attributes...)...)
}

// send adds a span of web that sends a message.
func (s *site) send(at time.Duration) *ptrace.Span {
	return s.span(nil, "web", producer, at, ms, "messaging.destination.name=mails")
}

// deliver adds a run of pay below its sender.
func (s *site) deliver(sent *ptrace.Span, at time.Duration, more ...string) *ptrace.Span {
	return s.span(sent, "pay", consumer, at, 50*ms, append(attrs("name=process mails", "messaging.destination.name=mails"), more...)...)
}

// resolve adds an operation of GraphQL whose name only its resolver has.
func (s *site) resolve(at time.Duration, span, operation string) {
	execution := s.span(s.serve(at, "POST /graphql", 200), "pay", internal, ms, 9*ms, "name="+span)
	s.span(execution, "pay", internal, ms, ms, "name=cart", "graphql.path=cart", "graphql.operation.name="+operation)
}

func twelve(f func(s *site, at time.Duration)) func(*site) { return repeat(12, f) }

func dismissing(entries ...string) traffic.Rules {
	return traffic.Rules{Dismissals: (&limits.Metrics{DismissedNotices: entries}).Dismissals()}
}

var (
	failedJobs = twelve(func(s *site, at time.Duration) {
		event(s.consume(at), "job failed")
		event(s.consume(at), "job completed")
	})
	failedTips = twelve(func(s *site, at time.Duration) { s.call(s.serve(at, "GET /tips", 200), ms, "tips", 503) })
	hosted     = attrs("db.system.name=postgresql", "server.address=db")
)

// blindSpots are like scenes. remedy is a part of a statement or of an entry.
var blindSpots = []struct {
	name         string
	plant        func(*site)
	want, remedy string
}{
	{"an event tells of a failed run", failedJobs, "hidden-failures 12", `spanevent.name == "job failed"`},
	{"a state does", twelve(func(s *site, at time.Duration) {
		s.consume(at, "acme.job.state=FAILED")
		s.consume(at, "acme.job.state=done")
	}), "hidden-failures 12", `IsMatch(span.attributes["acme.job.state"]`},
	{"a flag does", twelve(func(s *site, at time.Duration) {
		s.consume(at).Attributes().PutBool("jobSucceeded", false)
		s.consume(at).Attributes().PutBool("jobSucceeded", true)
	}), "hidden-failures 12", `"jobSucceeded"`},
	{"a count of errors does", twelve(func(s *site, at time.Duration) {
		s.serve(at, "POST /rpc", 200).Attributes().PutInt("acme.error.count", 2)
		s.serve(at, "POST /rpc", 200).Attributes().PutInt("acme.error.count", 0)
	}), "hidden-failures 12", `"acme.error.count"`},
	{"a run records an exception", twelve(func(s *site, at time.Duration) { event(s.consume(at), "exception") }), "hidden-failures 12", `spanevent.name == "exception"`},
	{"the tenant has many keys about errors", func(s *site) {
		twelve(func(s *site, at time.Duration) { s.consume(at, "z.error=boom") })(s)
		for i := range 3 * maxKeys {
			s.span(nil, "web", server, time.Minute, ms, fmt.Sprintf("a%d.error=none", i))
			s.consume(time.Minute, fmt.Sprintf("b%d.error=none", i%(maxKeys-1)))
		}
	}, "hidden-failures 12", `"z.error"`},
	{"words that mean no failure", twelve(func(s *site, at time.Duration) {
		run := s.consume(at, "exception=none", "error.type=", "job.max_errors=3", "job.last_error=boom", "cache.status=error")
		run.Attributes().PutBool("error", false)
		event(run, "before ExceptionTranslationFilter")
		event(run, "the lookup of the avatar has failed")
	}), "", ""},
	{"words that deny a failure, and settings", twelve(func(s *site, at time.Duration) {
		event(s.consume(at), "completed without errors")
		event(s.consume(at), "0 failed")
		s.consume(at, "job.failure_ttl=3600", "job.ignoreErrors=true", "bus.error_queue=errors")
	}), "", ""},
	{"an order has failed", twelve(func(s *site, at time.Duration) { s.serve(at, "GET /order", 200, "order.status=failed") }), "", ""},
	{"a flag's hook records an exception", twelve(func(s *site, at time.Duration) {
		event(s.span(nil, "pay", server, at, ms, "rpc.system=grpc", "rpc.grpc.status_code=0"), "exception")
	}), "", ""},
	{"too few to tell", repeat(4, func(s *site, at time.Duration) { event(s.consume(at), "job failed") }), "", ""},
	{"the failures count", twelve(func(s *site, at time.Duration) { event(fail(s.consume(at)), "job failed") }), "", ""},

	{"a step fails below an envelope, and other routes fail too", twelve(func(s *site, at time.Duration) {
		fail(s.span(s.serve(at, "POST /rpc", 200), "pay", internal, ms, 9*ms, "name=dispatch"))
		s.span(s.serve(at, "POST /rpc", 200), "pay", internal, ms, 9*ms, "name=dispatch")
		s.serve(at, "GET /cart", 500)
	}), "hidden-failures 12", "pay | dispatch => request"},
	{"the envelope fails once", func(s *site) {
		twelve(func(s *site, at time.Duration) {
			fail(s.span(s.serve(at, "POST /rpc", 200), "pay", internal, ms, 9*ms))
		})(s)
		s.serve(20*time.Minute, "POST /rpc", 500)
	}, "hidden-failures 12", ""},
	{"calls fail below requests that never do", failedTips, "hidden-failures 12", ""},
	{"and below runs that clean up", twelve(func(s *site, at time.Duration) {
		run := s.consume(at)
		s.call(run, ms, "mail", 503)
		s.call(run, 10*ms, "broker", 200)
	}), "hidden-failures 12", ""},
	{"an outage is answered with 422", twelve(func(s *site, at time.Duration) { s.call(s.serve(at, "POST /pay", 422), ms, "bank", 503) }),
		"hidden-failures 12", "pay | POST /pay | 422 => failed"},
	{"a duplicate key is answered with 409", twelve(func(s *site, at time.Duration) { fail(s.query(s.serve(at, "POST /pay", 409), "pay", hosted...)) }), "", ""},
	{"the service has shown hours ago that it can fail", func(s *site) {
		failedTips(s)
		s.serve(-5*time.Hour, "GET /cart", 500)
	}, "", ""},
	{"retries are visible", twelve(func(s *site, at time.Duration) {
		run := s.consume(at)
		s.call(run, ms, "mail", 503)
		s.call(run, 10*ms, "mail", 503)
		s.call(run, 20*ms, "mail", 200)
		event(run, "send failed")
	}), "", ""},
	{"a step is retried", twelve(func(s *site, at time.Duration) {
		request := s.serve(at, "POST /pay", 200)
		s.call(fail(s.span(request, "pay", internal, ms, 9*ms, "name=attempt")), ms, "bank", 503)
		s.span(request, "pay", internal, 20*ms, 9*ms, "name=attempt")
	}), "", ""},
	{"every retry fails", twelve(func(s *site, at time.Duration) {
		run := s.consume(at)
		s.call(run, ms, "mail", 503)
		s.call(run, 10*ms, "mail", 503)
	}), "hidden-failures 12", ""},
	{"a client retries within its call", twelve(func(s *site, at time.Duration) { s.call(s.call(s.consume(at), ms, "mail", 200), 0, "10.0.0.1", 503) }), "", ""},
	{"a fallback is visible", twelve(func(s *site, at time.Duration) {
		request := s.serve(at, "GET /tips", 200)
		s.call(request, ms, "tips", 503)
		s.call(request, 10*ms, "old-tips", 200)
	}), "", ""},
	{"a cache is down", twelve(func(s *site, at time.Duration) {
		fail(s.query(s.consume(at), "pay", "db.system=redis", "server.address=cache"))
	}), "", ""},
	{"a callee refuses", twelve(func(s *site, at time.Duration) { fail(s.call(s.consume(at), ms, "mail", 404)) }), "", ""},
	{"work fails after the answer", twelve(func(s *site, at time.Duration) { s.call(s.serve(at, "POST /pay", 200), 90*ms, "mail", 503) }), "", ""},
	{"a probe's check fails", twelve(func(s *site, at time.Duration) { s.call(s.serve(at, "GET /healthz", 200), ms, "mail", 503) }), "", ""},
	{"the notice is dismissed", func(s *site) {
		failedTips(s)
		s.req.Rules = dismissing("pay | GET /t* => hidden-failures")
	}, "", ""},
	{"a dismissed operation is much busier", func(s *site) {
		twelve(func(s *site, at time.Duration) { s.call(s.consume(at-5*time.Minute), ms, "mail", 503) })(s)
		for range 30 {
			failedTips(s)
		}
		s.req.Rules = dismissing("pay | GET /tips => hidden-failures", "web | * => hidden-failures", "pay | * => unnamed-queue")
	}, "hidden-failures 12", ""},
	{"an entry says that the failure is none", func(s *site) {
		failedTips(s)
		s.req.Rules.Outcomes = (&limits.Metrics{Outcomes: []string{"pay | POST* | 503 => refused"}}).OutcomeRules()
	}, "", ""},
	{"the failures are hidden from the user", twelve(func(s *site, at time.Duration) {
		event(s.consume(at, "k8s.namespace.name=theirs"), "job failed")
		s.consume(at, "k8s.namespace.name=mine")
		s.ctx = redact.NewContext(s.ctx, redact.Parse("mine"))
	}), "", ""},
	{"a restricted user's own runs fail", twelve(func(s *site, at time.Duration) {
		event(s.consume(at, "k8s.namespace.name=theirs"), "job failed")
		event(s.consume(at, "k8s.namespace.name=mine"), "job failed")
		s.ctx = redact.NewContext(s.ctx, redact.Parse("mine"))
	}), "hidden-failures 12", "job failed"},

	{"a call fails beside its run", twelve(func(s *site, at time.Duration) {
		sent := s.send(at)
		s.deliver(sent, 9*ms)
		s.call(sent, 10*ms, "mail", 503)
	}), "hidden-failures 12", ""},
	{"it fails after the run", twelve(func(s *site, at time.Duration) {
		sent := s.send(at)
		s.deliver(sent, 9*ms)
		s.call(sent, 90*ms, "mail", 503)
	}), "", ""},
	{"a step beside the run counts as a request", twelve(func(s *site, at time.Duration) {
		const isRemote = 0x300
		sent := s.span(nil, "web", server, at, ms)
		s.deliver(sent, 9*ms)
		fail(s.span(sent, "pay", internal, 10*ms, ms, "name=send_mail")).SetFlags(isRemote)
	}), "hidden-failures 12", "pay | process mails => repeat"},
	{"a message runs again", twelve(func(s *site, at time.Duration) {
		sent := s.send(at)
		s.deliver(sent, 9*ms, "message_id=7")
		s.deliver(sent, time.Second, "message_id=7")
	}), "hidden-failures 12", ""},
	{"its first run has failed", twelve(func(s *site, at time.Duration) {
		sent := s.send(at)
		fail(s.deliver(sent, 9*ms, "message_id=7"))
		s.deliver(sent, time.Second, "message_id=7")
	}), "", ""},
	{"other messages and other subscribers run later", twelve(func(s *site, at time.Duration) {
		sent := s.send(at)
		s.deliver(sent, 9*ms, "message_id=7")
		s.deliver(sent, 60*ms, "message_id=7")
		s.deliver(sent, time.Second, "message_id=8")
		s.deliver(sent, 2*time.Second, "message_id=7", "messaging.consumer.group.name=audit")
		s.deliver(sent, 3*time.Second, "message_id=7", "service.instance.id=b")
	}), "", ""},

	{"only resolvers have the names of operations", twelve(func(s *site, at time.Duration) {
		s.resolve(at, "GraphQL Operation", "Cart")
		s.resolve(at, "GraphQL Operation", "Pay")
	}), "unnamed-graphql 24", ""},
	{"there is only one operation", twelve(func(s *site, at time.Duration) { s.resolve(at, "GraphQL Operation", "Cart") }), "", ""},
	{"GraphQL has no spans", twelve(func(s *site, at time.Duration) { s.serve(at, "POST /graphql", 200) }), "unnamed-graphql 12", ""},
	{"an unknown server has another path", twelve(func(s *site, at time.Duration) {
		request := s.serve(at, "POST /api", 200)
		s.span(request, "pay", internal, ms, ms, "name=parse", "acme.document=query Cart { id }")
		s.span(request, "pay", internal, 3*ms, 9*ms, "name=run", "acme.document=query Cart { id }")
	}), "unnamed-graphql 12", `IsMatch(span.name, "^(?:run)`},
	{"a known server", twelve(func(s *site, at time.Duration) {
		s.span(s.serve(at, "POST /graphql", 200), "pay", internal, ms, 9*ms, "name=query Cart", "graphql.operation.type=query", "graphql.operation.name=Cart")
	}), "", ""},
	{"a gateway forwards GraphQL", twelve(func(s *site, at time.Duration) {
		for range 2 {
			s.span(s.serve(at, "POST /graphql", 200), "pay", client, ms, ms, "server.address=api", "url.full=http://api/graphql")
		}
		s.serve(at, "POST /graphql", 401)
	}), "", ""},
	{"only the gateway's callee has the path", twelve(func(s *site, at time.Duration) {
		call := s.call(s.serve(at, "POST /graphql", 200), ms, "api", 200)
		s.span(call, "api", server, 0, ms, "name=POST /graphql", "http.request.method=POST", "http.route=/graphql", "url.path=/graphql")
	}), "", ""},
	{"a client of GraphQL", twelve(func(s *site, at time.Duration) {
		s.span(s.serve(at, "GET /cart", 200), "pay", client, ms, ms, "server.address=api", "acme.document=query Cart { id }")
	}), "", ""},

	{"a queue is in the library's own attribute", twelve(func(s *site, at time.Duration) { s.span(nil, "pay", consumer, at, ms, "acme.queue.name=mails") }),
		"unnamed-queue 12", `span.attributes["acme.queue.name"]) where`},
	{"a consumer names only its system", twelve(func(s *site, at time.Duration) { s.span(nil, "pay", consumer, at, ms, "messaging.system=acme") }),
		"unnamed-queue 12", `"work") where`},
	{"runs are internal spans beside requests", twelve(func(s *site, at time.Duration) {
		const isRemote = 0x300
		s.span(s.span(s.serve(at, "POST /pay", 200), "pay", producer, ms, ms), "pay", internal, 90*ms, ms, "acme.queue=mails").SetFlags(isRemote)
	}), "unnamed-queue 12", "SPAN_KIND_CONSUMER) where"},
	{"the producer names the queue", twelve(func(s *site, at time.Duration) {
		s.span(s.span(nil, "web", producer, at, ms, "messaging.destination.name=mails"), "pay", consumer, 9*ms, ms)
	}), "", ""},
	{"a remedy keeps the queue that a run has", twelve(func(s *site, at time.Duration) { s.span(nil, "pay", consumer, at, ms) }),
		"unnamed-queue 12", `span.attributes["messaging.destination.name"] == nil`},
	{"a routing key names it", twelve(func(s *site, at time.Duration) {
		s.span(nil, "pay", consumer, at, ms, "messaging.destination.name=", "messaging.rabbitmq.destination.routing_key=mails")
	}), "", ""},

	{"one database is two nodes", twelve(func(s *site, at time.Duration) {
		s.query(s.serve(at, "GET /cart", 200), "pay", "db.system.name=postgresql")
		s.query(s.span(nil, "web", server, at, 9*ms), "web", hosted...)
	}), "unnamed-database 12", `set(span.attributes["server.address"], "db")`},
	{"two services may share a database or not", twelve(func(s *site, at time.Duration) {
		s.query(s.serve(at, "GET /cart", 200), "pay", "db.system=mysql")
		s.query(s.span(nil, "web", server, at, 9*ms), "web", "db.system=mysql")
	}), "unnamed-database 12", `"pay-mysql"`},
	{"the host is in the library's own attribute", twelve(func(s *site, at time.Duration) {
		s.query(s.serve(at, "GET /cart", 200), "pay", "db.system=mysql", "acme.host=db")
	}), "unnamed-database 12", `span.attributes["acme.host"]) where`},
	{"nothing follows the conventions", twelve(func(s *site, at time.Duration) {
		s.query(s.serve(at, "GET /cart", 200), "pay", "acme.sql=SELECT id FROM carts", "acme.dialect=mysql")
	}), "unnamed-database 12", `set(span.attributes["db.system.name"], span.attributes["acme.dialect"])`},
	{"but a driver below does", twelve(func(s *site, at time.Duration) {
		s.query(s.query(s.serve(at, "GET /cart", 200), "pay", "acme.sql=SELECT id FROM carts"), "pay", hosted...)
	}), "", ""},
	{"a mapper is seldom without its driver", func(s *site) {
		mapper := attrs("scope=mapper", "db.system.name=postgresql")
		twelve(func(s *site, at time.Duration) {
			s.query(s.query(s.serve(at, "GET /cart", 200), "pay", mapper...), "pay", hosted...)
		})(s)
		s.query(s.serve(20*time.Minute, "GET /cart", 200), "pay", mapper...)
	}, "", ""},
	{"its driver's host is named like the system", twelve(func(s *site, at time.Duration) {
		driver := attrs("db.system.name=postgresql", "server.address=postgres")
		s.query(s.query(s.serve(at, "GET /cart", 200), "pay", "scope=mapper", "db.system.name=postgresql"), "pay", driver...)
		s.query(s.span(nil, "web", server, at, 9*ms), "web", driver...)
	}), "", ""},
	{"the host has the name of its system", twelve(func(s *site, at time.Duration) {
		s.query(s.serve(at, "GET /cart", 200), "pay", "db.system=mysql")
		s.query(s.span(nil, "web", server, at, 9*ms), "web", "db.system=mysql", "server.address=mysql")
	}), "", ""},
	{"other calls have their hosts under an earlier key", twelve(func(s *site, at time.Duration) {
		request := s.serve(at, "GET /cart", 200)
		s.query(request, "pay", "db.system=mysql")
		s.query(request, "pay", "db.system=mysql", "net.peer.name=carts")
		s.query(request, "pay", "db.system=mysql", "net.peer.name=users")
	}), "unnamed-database 12", `span.attributes["net.peer.name"] == nil`},
	{"the only database has one client", twelve(func(s *site, at time.Duration) { s.query(s.serve(at, "GET /cart", 200), "pay", "db.system=mysql") }), "", ""},
	{"a managed store has no host", twelve(func(s *site, at time.Duration) {
		s.query(s.serve(at, "GET /cart", 200), "pay", "db.system=dynamodb")
		s.query(s.span(nil, "web", server, at, 9*ms), "web", "db.system=dynamodb")
	}), "", ""},
	{"databases are embedded", twelve(func(s *site, at time.Duration) {
		request := s.serve(at, "GET /cart", 200)
		s.query(request, "pay", "db.system.name=sqlite", "db.namespace=carts")
		s.query(request, "pay", "db.system=h2")
		s.query(request, "pay", "acme.sql=SELECT id FROM carts", "acme.dialect=sqlite3")
		s.query(request, "pay", hosted...)
	}), "", ""},
	{"any notice can be dismissed", twelve(func(s *site, at time.Duration) {
		s.span(nil, "pay", consumer, at, ms, "service.version")
		s.req.Rules = dismissing("pay | * => no-version", "work => unnamed-queue")
	}), "", ""},
}

func TestBlindSpots(t *testing.T) {
	for _, scene := range blindSpots {
		t.Run(scene.name, func(t *testing.T) {
			s, got := checkScene(t, scene.plant, scene.want)
			for _, n := range got {
				remedies := strings.Join(slices.Concat(n.Statements, n.Roles, n.Outcomes), "\n")
				if !strings.Contains(remedies, scene.remedy) || len(n.Examples) == 0 || n.Harm == "" || n.Remedy == "" {
					t.Errorf("want the remedy %s: %+v", scene.remedy, n)
				}
				s.req.Rules.Dismissals = append(s.req.Rules.Dismissals, dismissing(n.Dismissals...).Dismissals...)
			}
			if left := s.check("pay"); len(left) > 0 {
				t.Errorf("after the dismissals: %s", summary(left))
			}
		})
	}
}

// TestEntriesCorrectTheCounts applies the roles and the outcomes of notices.
func TestEntriesCorrectTheCounts(t *testing.T) {
	s := newSite(t)
	twelve(func(s *site, at time.Duration) {
		fail(s.span(s.serve(at, "POST /rpc", 200), "pay", internal, ms, 9*ms, "name=dispatch"))
		s.span(s.serve(at, "POST /rpc", 200), "pay", internal, ms, 9*ms, "name=dispatch")
		s.call(s.serve(at, "POST /pay", 422), ms, "bank", 503)
	})(s)
	s.Push(tenant.Single, true)
	n := s.check("pay")[0]
	settings := limits.Metrics{Roles: n.Roles, Outcomes: n.Outcomes}
	s.req.Rules = traffic.Rules{Roles: settings.RoleRules(), Outcomes: settings.OutcomeRules()}
	if left := s.check("pay"); len(left) > 0 {
		t.Errorf("with %+v: %s", settings, summary(left))
	}
	c := &checker{Request: s.req, tenant: tenant.Single, roles: traffic.NewReader(s.q, s.req.Rules, s.req.Window.From, s.req.Window.To)}
	all, err := c.totalsIn(s.ctx, s.req.Window.From, s.req.Window.To)
	if err != nil {
		t.Fatal(err)
	}
	for operation, want := range map[string][2]float64{"dispatch": {24, 12}, "POST /rpc": {0, 0}, "POST /pay": {12, 12}} {
		if got := all.requestsOf(operation); [2]float64{got.Calls, got.Errors} != want {
			t.Errorf("%s has %v requests and %v failures, want %v", operation, got.Calls, got.Errors, want)
		}
	}
}

func TestEntriesSpareOtherRequests(t *testing.T) {
	s := newSite(t)
	twelve(func(s *site, at time.Duration) {
		s.call(s.serve(at, "POST /pay", 422), ms, "bank", 503)
		s.call(s.serve(at, "POST /pay", 422), ms, "bank", 402)
		s.call(s.serve(at, "GET /*", 404), ms, "pages", 503)
		s.serve(at, "GET /cart", 404)
	})(s)
	s.Push(tenant.Single, true)
	if got := s.check("pay"); summary(got) != "hidden-failures 24" || got[0].Outcomes != nil {
		t.Errorf("%+v", got)
	}
}

func TestVeryLongNameBecomesNoPattern(t *testing.T) {
	var list []decoded
	for id := range byte(2) {
		s := ptrace.NewSpan()
		s.SetSpanID([8]byte{id + 1})
		s.SetName(strings.Repeat("x", 4<<20))
		s.Attributes().PutStr("acme.document", "query Cart { id }")
		list = append(list, decoded{s, "pay"})
	}
	if statements := mendGraphQL(list); statements != nil {
		t.Errorf("got %d statements", len(statements))
	}
}

func TestEveryKindCanBeDismissed(t *testing.T) {
	if kinds := slices.Sorted(maps.Keys(wordsOf)); fmt.Sprint(kinds) != fmt.Sprint(limits.NoticeKinds) {
		t.Errorf("the kinds are %v, and the limits know %v", kinds, limits.NoticeKinds)
	}
}
