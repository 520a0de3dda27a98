package harmless

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/semconv"
)

// In the quiet time, a worker gets fewer jobs and has more consumers, so each of them waits four times as long.
const (
	busyJobInterval  = time.Second
	quietJobInterval = 1400 * time.Millisecond
	quietConsumers   = 3
	jobTime          = 40 * time.Millisecond
	// roundTrip is the time of a poll that finds a job at once.
	roundTrip = 500 * time.Microsecond
)

// A worker is a service that asks its queue for a job, which blocks until there is one or the timeout has passed. Each
// poll is a trace of its own, because no span is open at that time.
type worker struct {
	service, library string
	system, queue    string
	poll             string
	kind             ptrace.SpanKind
	timeout          time.Duration
	attributes       attributes
	// countsMessages says that a poll records how many messages it got.
	countsMessages bool
	// wrapsJobs says that a job is a child of the poll that got it, and that a poll without a job makes no span.
	wrapsJobs bool
}

// workers returns one worker for each way in which instrumentations record a wait. The spans of a Redis client say
// nothing of messaging, so only the command shows that they wait. The polls for SQS and Kafka are consumer spans,
// although they process nothing.
func workers(redisHost string, redisPort int) []worker {
	return []worker{
		{
			service: "list-worker", library: "github.com/redis/go-redis/extra/redisotel", system: "redis", queue: "tickets",
			poll: "brpop", kind: ptrace.SpanKindClient, timeout: 5 * time.Second,
			attributes: attributes{"db.system": "redis", "db.statement": "brpop tickets 5", "server.address": redisHost, "server.port": redisPort},
		},
		{
			service: "stream-worker", library: "opentelemetry.instrumentation.redis", system: "redis", queue: "events",
			poll: "XREADGROUP", kind: ptrace.SpanKindClient, timeout: 10 * time.Second,
			attributes: attributes{
				"db.system.name": "redis", "db.operation.name": "XREADGROUP", "db.query.text": "XREADGROUP ? ? ? ? ? ? ? ?",
				"server.address": "redis-streams", "server.port": 6379,
			},
		},
		{
			service: "sqs-worker", library: "@opentelemetry/instrumentation-aws-sdk", system: "aws_sqs", queue: "exports",
			poll: "exports receive", kind: ptrace.SpanKindConsumer, timeout: 20 * time.Second, countsMessages: true,
			attributes: attributes{
				"rpc.system": "aws-api", "rpc.service": "SQS", "rpc.method": "ReceiveMessage",
				"messaging.system": "aws_sqs", "messaging.destination.name": "exports", "messaging.operation.type": "receive",
			},
		},
		{
			service: "kafka-worker", library: "io.opentelemetry.kafka-clients-0.11", system: "kafka", queue: "clicks",
			poll: "clicks receive", kind: ptrace.SpanKindConsumer, timeout: 5 * time.Second, countsMessages: true, wrapsJobs: true,
			attributes: attributes{"messaging.system": "kafka", "messaging.destination.name": "clicks", "messaging.operation": "receive"},
		},
	}
}

func addWorkers(t *traffic, d dice) error {
	place := t.mainProcess()
	for _, w := range workers(t.healthyRedis(place.environment())) {
		p := place.neighbor(attributes{
			semconv.ServiceName: w.service, semconv.ServiceVersion: "1.0.0",
			semconv.K8sNamespace: place.text(semconv.K8sNamespace), instanceID: d.traceID().String(),
		})
		w.run(t, origin{process: p, scope: newScope(w.library)}, d)
	}
	return nil
}

// healthyRedis returns the busiest Redis of an environment, so that waits mix with real commands. It passes over one
// that fails, because polls that succeed would contradict its fault.
func (t *traffic) healthyRedis(environment string) (host string, port int) {
	hostOf := func(s *span) string { return s.text(semconv.CalledHost...) }
	calls := slices.DeleteFunc(slices.Clone(t.spans), func(s *span) bool {
		return s.text(semconv.DBSystem...) != "redis" || hostOf(s) == "" || s.process.environment() != environment
	})
	for _, ofHost := range largestFirst(groupBy(calls, hostOf)) {
		first := ofHost[0]
		total := len(ofHost)
		if succeeded := len(slices.DeleteFunc(ofHost, (*span).hasFailed)); succeeded*100 >= total*99 {
			port, _ = strconv.Atoi(first.text(semconv.CalledPort...))
			return hostOf(first), cmp.Or(port, 6379)
		}
	}
	return "redis-jobs", 6379
}

// run gives each job to the consumer that has waited longest.
func (w *worker) run(t *traffic, from origin, d dice) {
	quiet := d.moment(t, 0.5, 0.7)
	freeSince := []time.Time{t.start} // for each consumer
	interval := busyJobInterval
	for job := t.start; job.Before(t.end); job = job.Add(time.Duration(d.ExpFloat64() * float64(interval))) {
		for job.After(quiet) && len(freeSince) < quietConsumers {
			interval = quietJobInterval
			freeSince = append(freeSince, quiet)
		}
		slices.SortFunc(freeSince, time.Time.Compare)
		at := freeSince[0]
		for ; job.Sub(at) > w.timeout; at = at.Add(w.timeout) {
			if !w.wrapsJobs {
				t.addRoot(w.newPoll(from, at, at.Add(w.timeout), 0), d)
			}
		}
		received := later(at, job).Add(d.about(roundTrip))
		poll := w.newPoll(from, at, received, 1)
		t.addRoot(poll, d)
		freeSince[0] = received.Add(d.about(jobTime))
		run := w.newJob(from, received, freeSince[0])
		t.addRoot(run, d)
		if w.wrapsJobs {
			run.SetTraceID(poll.TraceID())
			run.SetParentSpanID(poll.SpanID())
		}
	}
}

func (w *worker) newPoll(from origin, start, end time.Time, messages int) *span {
	s := newSpan(from, w.kind, w.poll, start, end)
	w.attributes.putInto(s.Attributes())
	if w.countsMessages {
		s.Attributes().PutInt("messaging.batch.message_count", int64(messages))
	}
	return s
}

func (w *worker) newJob(from origin, start, end time.Time) *span {
	s := newSpan(from, ptrace.SpanKindConsumer, "process "+w.queue, start, end)
	attributes{"messaging.system": w.system, "messaging.destination.name": w.queue, "messaging.operation.type": "process"}.putInto(s.Attributes())
	return s
}
