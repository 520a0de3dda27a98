package clewapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/statements"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// allEdges returns the calls and errors of all edges, also of those from queues.
func (l *rolesLab) allEdges() (lines []string) {
	for _, e := range askRoles[graphAnswer](l, "graph").Edges {
		lines = append(lines, fmt.Sprintf("%s>%s %d/%d", e.From, e.To, e.Now.Calls, e.Now.Errors))
	}
	slices.Sort(lines)
	return lines
}

func TestHousekeepingIsNoRequest(t *testing.T) {
	bull := func(service, operation string, kind ptrace.SpanKind) spans.Span {
		return spans.Span{Service: service, Namespace: "shop", Scope: service, Name: operation + " mails", Kind: kind,
			Attributes: spans.Attributes{"bullmq.queue.name": "mails", "bullmq.queue.operation": operation}}
	}
	request := served("web", "/orders")
	request.Duration = time.Millisecond
	add := bull("web", "add", ptrace.SpanKindProducer)
	l := newRolesLab(t)
	for second := range 10 {
		l.chain(second, false, bull("idle", "moveStalledJobsToWait", internalKind))
		l.chain(second, false, request, add, bull("fetching", "getNextJob", internalKind))
		l.chain(second, false, request, add, bull("web", "getNextJob", internalKind))
	}
	l.Push("shop", true)
	l.want("services", l.services(), "[fetching 0/0 idle 0/0 web 20/0]")
	l.want("edges", l.allEdges(), "[user>web 20/0 web>mails 20/0]")
}

// These libraries have no PRODUCER or CONSUMER spans.
func TestRunsOfOtherKindsHaveAQueue(t *testing.T) {
	l := newRolesLab(t)
	for second := range 10 {
		due := comparedStart.Add(time.Duration(second)*time.Second + 5*time.Millisecond)
		l.chain(second, false, served("web", "/reports"), spans.Span{
			Service: "reports", Name: "JOB Reports.Build", Kind: internalKind, Scope: "OpenTelemetry.Instrumentation.Hangfire",
			Status: spans.ErrorIf(second < 2), Attributes: spans.Attributes{"job.createdat": due.UTC().Format(time.RFC3339Nano)},
		})
		l.chain(second, false,
			spans.Span{Service: "cron", Name: "mail", Kind: clientKind, Attributes: spans.Attributes{"arq.job.queue": "mails"}},
			spans.Span{Service: "mailer", Name: "mail", Kind: serverKind, Status: spans.ErrorIf(second < 3),
				Attributes: spans.Attributes{"arq.job.try": 1, "arq.job.score": due.UnixMilli() + 97}})
	}
	l.Push("shop", true)
	l.want("services", l.services(), "[cron 10/0 mailer 10/3 reports 10/2 web 10/0]")
	l.want("edges", l.allEdges(), "[cron>mails 10/0 hangfire>reports 10/2 mails>mailer 10/3 user>web 10/0 web>hangfire 10/0]")
	for queue, want := range map[string]string{"hangfire": "10 0.100", "mails": "10 0.003"} {
		lag := askRoles[struct{ Lag statements.Lag }](l, "statements", "name", queue, "kind", "queue").Lag.Now
		l.want("the lag of "+queue, fmt.Sprintf("%d %.3f", lag.Calls, lag.Max), want)
	}
}

// rubyJob adds the traces of a job that web sends to worker. Each library has a span at both ends, and a trace for its run.
// Only the first one sees that the job has failed, as with retry_on.
func (l *rolesLab) rubyJob(second int, failed bool, libraries ...string) {
	end := func(service, library, verb string, kind ptrace.SpanKind) spans.Span {
		s := spans.Span{Service: service, Name: "mails " + verb, Kind: kind, Scope: "OpenTelemetry::Instrumentation::" + library,
			Attributes: spans.Attributes{"messaging.system": strings.ToLower(library), "messaging.destination": "mails"}}
		switch library {
		case "ActiveJob":
			s.Attributes["messaging.active_job.adapter.name"] = "sidekiq"
		case "Que":
			s.Name = "ActiveJob::QueueAdapters::QueAdapter::JobWrapper " + verb
		}
		return s
	}
	first := l.lastID + 1
	sending := []spans.Span{served("web", "/orders")}
	for _, library := range libraries {
		sending = append(sending, end("web", library, "publish", ptrace.SpanKindProducer))
	}
	l.chain(second, false, sending...)
	for i, library := range libraries {
		run := end("worker", library, "process", ptrace.SpanKindConsumer)
		l.lastID++
		run.Trace, run.ID = spans.TraceID(l.lastID), spans.ID(l.lastID)
		run.Start, run.Duration = comparedStart.Add(time.Duration(second+1)*time.Second), 50*time.Millisecond
		run.Status = spans.ErrorIf(failed && i == 0)
		link := l.Next.Add(run).Links().AppendEmpty()
		link.SetTraceID(spans.TraceID(first))
		link.SetSpanID(spans.ID(first + 1 + uint64(i)))
	}
}

func TestJobOfAFrameworkCountsOnce(t *testing.T) {
	for _, libraries := range [][]string{{"ActiveJob", "Sidekiq"}, {"ActiveJob", "Que"}, {"ActiveJob"}, {"Sidekiq"}} {
		t.Run(fmt.Sprint(libraries), func(t *testing.T) {
			l := newRolesLab(t)
			for second := range 10 {
				l.rubyJob(second, second < 2, libraries...)
			}
			for second := range 5 { // where there is a backend, these bypass the framework
				l.rubyJob(second, false, libraries[len(libraries)-1])
			}
			l.Push("shop", true)
			worker := l.page("worker").Services[0].Now
			l.want("the worker", fmt.Sprint(worker.Calls, worker.Errors), "15 2")
			failed := askRoles[spansAnswer](l, "spans", "service", "worker", "incoming", "true", "failed", "true")
			l.want("the failed runs", failed.StoredSpans, "2")
			l.want("edges", l.allEdges(), "[mails>worker 15/2 user>web 15/0 web>mails 15/0]")
			if len(libraries) > 1 { // the framework retries the jobs, so its backend sees no failure
				l.lacks = "The list lacks the failures that a framework has handled"
			}
			queue := askRoles[statements.Answer](l, "statements", "name", "mails", "kind", "queue")
			l.want("the jobs with a lag", queue.Lag.Now.Calls, "15")
			for _, s := range queue.Statements {
				l.want("the calls of "+s.Text, s.Now.Calls, "15")
			}
		})
	}
}
