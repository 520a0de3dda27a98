package collector

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

const (
	// Each service of the unknown stack has so many requests of each operation, and one in four fails.
	rounds, failedRounds = 40, 10

	// oddName would end a string of OTTL or of YAML, or have the Collector read a variable.
	oddName = `it's "odd" \ ${env:HOME} $$`
)

// unknownStack has the shapes of Apollo Server, BullMQ and Prisma, under names that Clew does not know.
type unknownStack struct {
	*spans.Batch
	start time.Time
	count uint64
}

func (u *unknownStack) add(parent *ptrace.Span, service, name string, kind ptrace.SpanKind, attributes spans.Attributes) *ptrace.Span {
	u.count++
	s := spans.Span{
		Trace: spans.TraceID(u.count), ID: spans.ID(u.count), Service: service, Version: "1", Scope: "acme-instrumentation", Name: name, Kind: kind,
		Start: u.start.Add(time.Duration(u.count) * 10 * time.Millisecond), Duration: 40 * time.Millisecond, Attributes: attributes,
	}
	if parent != nil {
		s.Trace, s.Parent, s.Start = parent.TraceID(), parent.SpanID(), parent.StartTimestamp().AsTime().Add(time.Millisecond)
		s.Duration = parent.EndTimestamp().AsTime().Sub(s.Start) - time.Millisecond
	}
	return new(u.Join(s))
}

func (u *unknownStack) serve(service, path string) *ptrace.Span {
	return u.add(nil, service, "POST "+path, ptrace.SpanKindServer,
		spans.Attributes{"http.request.method": "POST", "http.route": path, "url.path": path, "http.response.status_code": 200})
}

// graphQL adds a request to each of three servers, which name the operation in different ways.
func (u *unknownStack) graphQL(kind, name string, fails bool) {
	text := fmt.Sprintf("%s %s($id: ID!) { order(id: $id) { id } }", kind, name)
	for _, server := range []struct {
		service, path, span string
		attributes          spans.Attributes
	}{
		{"by-title", "/graphql", kind + " " + name, nil},
		{"by-attributes", "/graphql", "acme " + kind, spans.Attributes{"acme.operation.kind": strings.ToUpper(kind), "acme.operation.name": name}},
		{"by-document", "/api", "Acme " + kind + ": " + name, spans.Attributes{"acme.document": text}},
	} {
		operation := u.add(u.serve(server.service, server.path), server.service, server.span, ptrace.SpanKindInternal, server.attributes)
		u.add(operation, server.service, "acme.parse", ptrace.SpanKindInternal, server.attributes)
		resolver := u.add(operation, server.service, "acme.resolve", ptrace.SpanKindInternal, spans.Attributes{"acme.field.path": "order"})
		resolver.Status().SetCode(spans.ErrorIf(fails))
	}
}

// jobs adds a run to each of some workers, which report a failure in different ways.
func (u *unknownStack) jobs(fails bool) {
	run := func(service, queueKey string, kind ptrace.SpanKind, more spans.Attributes) *ptrace.Span {
		attributes := spans.Attributes{queueKey: service + "-jobs"}
		sent := u.add(u.serve("orders", "/orders"), "orders", "add", ptrace.SpanKindProducer, attributes)
		maps.Copy(attributes, more)
		s := u.add(sent, service, "work", kind, attributes)
		s.SetFlags(0x300) // the parent is remote
		return s
	}
	const consumer = ptrace.SpanKindConsumer
	run("by-event", "acme.queue.name", consumer, nil).Events().AppendEmpty().SetName(map[bool]string{true: "job failed", false: "job completed"}[fails])
	run("by-state", "acme.queue.name", ptrace.SpanKindInternal, spans.Attributes{"acme.job.state": map[bool]string{true: "FAILED", false: "DONE"}[fails]})
	run("by-count", "acme.topic", consumer, spans.Attributes{"acme.errors": map[bool]int{true: 2, false: 0}[fails]})
	run(oddName, oddName+".queue", consumer, spans.Attributes{oddName + ".success": !fails})
}

func (u *unknownStack) statements() {
	const client, text = ptrace.SpanKindClient, "SELECT id FROM orders WHERE id = $1"
	u.add(u.serve("catalog", "/find"), "catalog", "SELECT", client, spans.Attributes{"db.system": "postgresql", "db.statement": text, "server.address": "db"})
	u.add(u.serve("no-host", "/find"), "no-host", "acme:query", client, spans.Attributes{"db.system.name": "postgresql", "db.query.text": text})
	u.add(u.serve("own-keys", "/find"), "own-keys", "acme:query", client, spans.Attributes{"acme.dialect": "postgresql", "acme.sql": text, "acme.host": "db"})
}

func newUnknownStack() *spans.Batch {
	u := &unknownStack{Batch: spans.New(), start: time.Now().Add(-10 * time.Minute)}
	for i := range rounds {
		u.graphQL("mutation", "PlaceOrder", i < failedRounds)
		u.graphQL("query", "Order", false)
		u.jobs(i < failedRounds)
		u.statements()
	}
	return u.Batch
}

var unknownNotices = map[string]string{
	"by-title": "hidden-failures unnamed-graphql", "by-attributes": "hidden-failures unnamed-graphql", "by-document": "hidden-failures unnamed-graphql",
	"by-event": "hidden-failures unnamed-queue", "by-state": "hidden-failures unnamed-queue", "by-count": "hidden-failures unnamed-queue",
	oddName:   "hidden-failures unnamed-queue",
	"no-host": "unnamed-database", "own-keys": "unnamed-database", "orders": "", "catalog": "",
}

// TestRemedies sends an unknown stack to one Clew, and then to another through a Collector that has the statements of the first
// one's notices.
func TestRemedies(t *testing.T) {
	effort.RequireSuite(t, effort.Collector)
	t.Parallel()
	example := Files(t)["transform.yaml"]
	before := sendThrough(t, example)
	var statements []string
	for service, want := range unknownNotices {
		kinds, remedies := before.notices(t, service)
		if kinds != want {
			t.Errorf("%s has the notices %q, want %q", service, kinds, want)
		}
		statements = append(statements, remedies...)
	}
	t.Log(strings.Join(statements, "\n"))
	groups := ""
	for _, s := range statements {
		groups += "      - statements: ['" + s + "']\n"
	}
	after := sendThrough(t, regexp.MustCompile(`(?m)(^ +- statements: .*\n)+`).ReplaceAllLiteralString(example, groups))

	wantEdges := []string{"catalog > db", "no-host > db", "own-keys > db"}
	for service, notices := range unknownNotices {
		if kinds, _ := after.notices(t, service); kinds != "" {
			t.Errorf("%s still has the notices %q", service, kinds)
		}
		want := map[string]counts{"work": {rounds, failedRounds}}
		switch {
		case strings.Contains(notices, "graphql"):
			want = map[string]counts{"mutation PlaceOrder": {rounds, failedRounds}, "query Order": {rounds, 0}}
		case strings.Contains(notices, "queue"):
			wantEdges = append(wantEdges, "orders > "+service+"-jobs", service+"-jobs > "+service)
		default:
			continue
		}
		if got := after.operations(t, service); !maps.Equal(got, want) {
			t.Errorf("%s has the requests %v, want %v", service, got, want)
		}
	}
	slices.Sort(wantEdges)
	if got := after.edges(t); !slices.Equal(got, wantEdges) {
		t.Errorf("the map has\n%q, want\n%q", got, wantEdges)
	}
}

// sendThrough returns a new Clew that has the unknown stack, from a Collector with one more file.
func sendThrough(t *testing.T, file string) Clew {
	clew, c := StartClew(t), New(t)
	c.Configure(t, Files(t)["collector.yaml"], ClewURL, "http://"+clew.OTLPHTTP)
	c.Configure(t, file)
	c.Start(t)
	NewPod(t, 0).Send(t, c, newUnknownStack())
	testwait.Until(t, "the spans have arrived", func() bool { return len(clew.services(t)) == len(unknownNotices) })
	c.awaitEmptyQueue(t)
	return clew
}

func (c Clew) notices(t *testing.T, service string) (kinds string, statements []string) {
	var answer struct {
		Notices []struct {
			Kind       string
			Statements []string
		}
	}
	c.Read(t, "/api/clew/instrumentation?service="+url.QueryEscape(service)+"&"+LastHour(), &answer)
	for _, n := range answer.Notices {
		kinds = strings.TrimSpace(kinds + " " + n.Kind)
		statements = append(statements, n.Statements...)
	}
	return kinds, statements
}

// operations returns the requests of a service.
func (c Clew) operations(t *testing.T, service string) map[string]counts {
	var answer struct {
		Operations []struct {
			Name, Role string
			Now        counts
		}
	}
	c.Read(t, "/api/clew/services?service="+url.QueryEscape(service)+"&"+LastHour(), &answer)
	byName := map[string]counts{}
	for _, o := range answer.Operations {
		if o.Role == "request" {
			byName[o.Name] = o.Now
		}
	}
	return byName
}

// edges returns those that do not come from users, sorted.
func (c Clew) edges(t *testing.T) (edges []string) {
	var answer struct{ Edges []struct{ From, To string } }
	c.Read(t, "/api/clew/graph?"+LastHour(), &answer)
	for _, e := range answer.Edges {
		if e.From != "user" {
			edges = append(edges, e.From+" > "+e.To)
		}
	}
	slices.Sort(edges)
	return edges
}
