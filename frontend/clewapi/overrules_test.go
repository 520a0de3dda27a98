package clewapi

import (
	"fmt"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/breakdown"
	"github.com/clewtrace/clew/frontend/analysis/llm"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/statements"
	"github.com/clewtrace/clew/frontend/analysis/tracediff"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// Of the calls to a model, four get a 429 with the error status, two a 500 without it, and one succeeds.
func TestOneOutcomeOnAllPages(t *testing.T) {
	l := newRolesLab(t)
	for i, code := range []int{429, 429, 429, 429, 500, 500, 200} {
		call := answering(calling("agent", "models.example"), code)
		call.Attributes["gen_ai.request.model"] = "m"
		call.Status = spans.ErrorIf(code == 429)
		l.chain(i, false, naming(served("web", "/ask"), "customer.id", "ann"), call)
	}
	l.Push("shop", true)
	with429, with500 := spans.TraceID(1), spans.TraceID(9)
	for _, c := range []struct {
		rules               []string
		failed, refused, ok int
		in429, in500        int // the errors of one trace
	}{
		{nil, 2, 4, 1, 0, 1},
		{[]string{"agent | * | 429 => failed"}, 6, 0, 1, 1, 1},
		{[]string{"* | 500 => ok"}, 0, 4, 3, 0, 0},
	} {
		l.configure(nil, c.rules)
		want := func(what string, got any, n int) {
			t.Helper()
			l.want(fmt.Sprint(c.rules, " ", what), got, fmt.Sprint(n))
		}
		for _, params := range [][]string{nil, {"service", "agent"}, {"service", "web", "match", "trace"}} {
			list := askRoles[traceList](l, "search", append(params, "failed", "true", "outcomes", "true")...)
			want(fmt.Sprint("the search ", params), len(list.Traces), c.failed)
			for _, listed := range list.Traces {
				want("the badge", listed.Errors, 1)
			}
		}
		want("Errors", askRoles[errorsAnswer](l, "errors").Spans, c.failed)
		want("refusals on Errors", askRoles[errorsAnswer](l, "errors", "outcome", "refused").Spans, c.refused)

		if overruled := askRoles[totalsAnswer](l, "totals").Overruled; c.rules == nil {
			l.want("the condition without rules", overruled, "")
		} else {
			want("the condition for Explore", askRoles[spansAnswer](l, "spans", "q", filterOf(overruled)).StoredSpans, c.failed)
			want("its negation", askRoles[spansAnswer](l, "spans", "q", filterOf("!("+overruled+")")).StoredSpans, 14-c.failed)
		}
		requests := askRoles[statements.Answer](l, "statements", "name", "models.example").Statements[0]
		want("the requests to a dependency", requests.Now.Errors, c.failed)
		want("the spans behind them", askRoles[spansAnswer](l, "spans", "dependency", "models.example", "dependencyKind", "external", "statement", requests.ID, "failed", "true").StoredSpans, c.failed)

		customers := askRoles[customersAnswer](l, "customers", "service", "agent", "dependency", "models.example", "dependencyKind", "external")
		want("the failures of a customer", *customers.Customers[0].Failures, c.failed)

		perRequest := 0.0
		for _, n := range askRoles[breakdown.Answer](l, "breakdown", "service", "web").Nodes {
			perRequest += n.Selection.Errors
		}
		want("Breakdown", fmt.Sprintf("%.0f", 7*perRequest), c.failed)

		models := askRoles[llm.Overview](l, "llm").Total
		want("Models", models.Errors, c.failed)
		want("refusals on Models", models.Refused, c.refused)
		want("the spans behind Models", askRoles[spansAnswer](l, "spans", "llm", "true", "failed", "true").StoredSpans, c.failed)
		want("the transcript", askRoles[llm.Transcript](l, "llm", "trace", fmt.Sprintf("%x", with500[:])).Total.Errors, c.in500)

		diff := askRoles[tracediff.Diff](l, "compare", "a", fmt.Sprintf("%x", with429[:]), "b", fmt.Sprintf("%x", with500[:]))
		want("trace A", diff.A.Errors, c.in429)
		want("trace B", diff.B.Errors, c.in500)
		typical := askRoles[struct{ Typical tracediff.Typical }](l, "compare", "a", fmt.Sprintf("%x", with429[:]), "span", "2")
		want("the typical calls", typical.Typical.Calls, c.ok)
	}
}

// Of five messages, the consumer fails on two.
func TestConsumersOfAQueueFollowTheRules(t *testing.T) {
	l := newRolesLab(t)
	queue := spans.Attributes{"messaging.system": "kafka", "messaging.destination.name": "jobs"}
	for i := range 5 {
		l.chain(i, false, spans.Span{Service: "web", Name: "send jobs", Kind: ptrace.SpanKindProducer, Attributes: queue},
			spans.Span{Service: "worker", Name: "process jobs", Kind: ptrace.SpanKindConsumer, Attributes: queue, Status: spans.ErrorIf(i < 2)})
	}
	l.Push("shop", true)
	for rule, want := range map[string]string{"web | * | failed => ok": "2", "worker | process jobs | failed => refused": "0", "worker | * | ok => failed": "5"} {
		l.configure(nil, []string{rule})
		got := askRoles[struct {
			statements.Answer
			Consumers []servicemap.Neighbour
		}](l, "statements", "name", "jobs")
		l.want(rule+": the consumer", got.Consumers[0].Now.Errors, want)
		l.want(rule+": its lag", got.Lag.Consumers[0].Now.Errors, want)
		var errors uint64
		for _, s := range got.Statements {
			errors += s.Now.Errors
			l.follow(s.Now.Calls, s.Now.Errors, "dependency", "jobs", "dependencyKind", "queue", "side", "both", "statement", s.ID)
		}
		l.want(rule+": the operations", errors, want)
	}
}

func TestLinkOfFailedCallsFindsFailedConnections(t *testing.T) {
	l := newRolesLab(t)
	connect := spans.Span{Service: "web", Name: "pg.connect", Kind: clientKind, Attributes: spans.Attributes{"db.system.name": "postgresql", "server.address": "ledger"}}
	for i, failed := range []bool{true, true, false} {
		l.chain(i, failed, connect)
	}
	l.Push("shop", true)
	for more, want := range map[string]string{`,"error":"true"`: "2", `,"edge.connection_type":"database","span.outcome":"failed"`: "2", "": "0"} {
		l.want(more, len(askRoles[traceList](l, "search", "tags", `{"edge.server":"ledger"`+more+"}").Traces), want)
	}
}
