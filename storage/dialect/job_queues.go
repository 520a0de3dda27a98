package dialect

import (
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
)

// The rows of this file turn the spans of job queues into those of messaging. A run processes a message, and housekeeping
// settles one. A queue that its producers do not name gets the name of the library.

// The traits from which the lag of a job is read.
var (
	// Due has the time from which a job could run: a text of RFC 3339, or seconds or milliseconds since 1970. These may
	// follow a colon.
	Due = trait("due")
	// Delay has the milliseconds from the sending of a job until it could run.
	Delay = trait("delay")
	// Held says that the queue may have held a job back, or may deliver it again, although no span says so.
	Held = trait("held")
)

// The traits that say how the spans of one job belong together. They are true or missing.
var (
	// Beside marks both ends of a job whose work is recorded below the span that has sent it, beside the span of its run.
	Beside = trait("beside")
	// Wraps marks both ends of a framework's job whose backend may record it too. Backend marks those of such a backend.
	Wraps   = trait("wraps")
	Backend = trait("backend")
)

const (
	messagingSystem    = "messaging.system"
	messagingOperation = "messaging.operation.type"
	messageID          = "messaging.message.id"
	messageCount       = "messaging.batch.message_count"

	// messagingQueue is the one key for a destination that names no operation, so that it costs nothing there.
	messagingQueue = "message_bus.destination"

	bullQueue = "bullmq.queue.name"
	rubyScope = "OpenTelemetry::Instrumentation::"

	laravelQueues = "https://github.com/open-telemetry/opentelemetry-php-contrib/tree/main/src/Instrumentation/Laravel/src/Hooks/Illuminate"
	messenger     = "https://github.com/open-telemetry/opentelemetry-php-contrib/blob/main/src/Instrumentation/Symfony/src/MessengerInstrumentation.php"
	rubyLibraries = "https://github.com/open-telemetry/opentelemetry-ruby-contrib/tree/main/instrumentation"
	hangfire      = "https://github.com/open-telemetry/opentelemetry-dotnet-contrib/tree/main/src/OpenTelemetry.Instrumentation.Hangfire"
	arq           = "https://pypi.org/project/opentelemetry-instrumentation-arq/"
	dramatiq      = "dramatiq"
	taskiq        = "https://pypi.org/project/taskiq/"
)

var (
	isProducer   = kind(ptrace.SpanKindProducer)
	isConsumer   = kind(ptrace.SpanKindConsumer)
	isEndOfQueue = kind(ptrace.SpanKindProducer, ptrace.SpanKindConsumer)
	hasParent    = Test{Field: storage.Field{Of: storage.OfParentID}}

	riverScope    = scope("github.com/riverqueue/rivercontrib/otelriver")
	laravelScope  = scope("io.opentelemetry.contrib.php.laravel*")
	hangfireScope = scope("OpenTelemetry.Instrumentation.Hangfire")

	asHousekeeping = sets(messagingOperation, "settle")
	noMessage      = Meaning{Field: spanField(messageCount), Value: integer(0)}
	// parentIsLocal has the flag of OTLP that the place of the parent is known, and not the one that it is remote.
	parentIsLocal = Meaning{Field: storage.Field{Of: storage.OfFlags}, Value: integer(0x100)}
)

func dueIn(key string) Meaning { return Meaning{Field: Due, Key: key} }

var jobQueues = []Dialect{
	{
		Library: "Most job queues delay and retry jobs without a sign in their spans", Shown: rubyLibraries,
		When:  []Test{has(messagingSystem, "bullmq", "pg-boss", "asynq", "sidekiq", "active_job", "resque", "que", "delayed_job"), isConsumer},
		Means: []Meaning{is(Held)},
	},

	// Node.
	{
		Library: "BullMQ adds the jobs of a flow in spans of their own", Shown: "https://www.npmjs.com/package/bullmq",
		When:  []Test{has("bullmq.queue.operation", "addFlow", "addBulkFlows")},
		Means: []Meaning{noMessage},
	},
	{
		Library: "BullMQ names the queue in an attribute of its own, and records no delay", Shown: "bullmq",
		When:  []Test{has(bullQueue), isEndOfQueue},
		Means: []Meaning{reads(messagingQueue, bullQueue), reads(messageID, "bullmq.job.id"), reads(messageCount, "bullmq.job.bulk.count"), is(Held)},
	},
	{
		Library: "BullMQ reports a failed run only in an event", Shown: "bullmq",
		When:  []Test{has(bullQueue), isConsumer, event("job failed")},
		Means: []Meaning{asError},
	},
	{
		Library: "BullMQ reports a job that it could not add only in an exception", Shown: "https://www.npmjs.com/package/bullmq",
		When:  []Test{has(bullQueue), isProducer, event("exception")},
		Means: []Meaning{asError},
	},
	{
		Library: "BullMQ polls, renews locks and moves jobs in INTERNAL spans", Shown: "bullmq",
		When:  []Test{has(bullQueue), isInternal},
		Means: []Meaning{asHousekeeping},
	},
	{
		Library: "BullMQ has the time of a repeated job in its ID", Shown: "bullmq",
		When:  []Test{has("bullmq.job.id", "repeat:*"), isConsumer},
		Means: []Meaning{dueIn("bullmq.job.id")},
	},
	{
		Library: "AppSignal's instrumentation of BullMQ has the delay of a job among its options", Shown: "bullmq-appsignal",
		When:  []Test{has("messaging.bullmq.job.opts.delay"), isConsumer},
		Means: []Meaning{{Field: Delay, Key: "messaging.bullmq.job.opts.delay"}},
	},
	{
		Library: "AppSignal's instrumentation of BullMQ has the time of a repeated job in its ID", Shown: "bullmq-appsignal",
		When:  []Test{has("messaging.bullmq.job.repeatJobKey"), has(messageID, "repeat:*")},
		Means: []Meaning{dueIn(messageID)},
	},

	// Python.
	{
		Library: "Celery leaves no status on a run that it retries", Shown: "celery",
		When:  []Test{has("celery.retry.reason"), isConsumer},
		Means: []Meaning{asError},
	},
	{
		Library: "Celery has the time of a delayed job in celery.eta", Shown: "celery",
		When:  []Test{has("celery.eta"), isConsumer},
		Means: []Meaning{dueIn("celery.eta")},
	},
	{
		Library: "RQ records a failure only in the span of the job's function, and takes its parent from the job", Shown: "rq",
		When:  []Test{has("rq.job.id"), isClient, named("perform")},
		Means: []Meaning{parentIsLocal},
	},
	{
		Library: "RQ says that its callbacks and its handling of a result process a message", Shown: "rq",
		When:  []Test{has("rq.job.id"), isClient, named("handle_job_*", "*_callback")},
		Means: []Meaning{asHousekeeping},
	},
	{
		Library: "RQ publishes a scheduled or dependent job in another span when it is due", Shown: "rq",
		When:  []Test{has("rq.job.id"), isProducer, has(messagingOperation, "create")},
		Means: []Meaning{noMessage},
	},
	{
		Library: "Taskiq names no queue", Shown: taskiq,
		When:  []Test{has("taskiq.action"), isEndOfQueue},
		Means: []Meaning{sets(messagingSystem, "taskiq"), is(Held)},
	},
	{
		Library: "Taskiq leaves no status on a failed run of a task that it may retry", Shown: taskiq,
		When:  []Test{has("taskiq.retry.reason"), isConsumer},
		Means: []Meaning{asError},
	},
	{
		Library: "Remoulade names no queue", Shown: "https://pypi.org/project/opentelemetry-instrumentation-remoulade/",
		When:  []Test{has("remoulade.action"), isEndOfQueue},
		Means: []Meaning{sets(messagingSystem, "remoulade"), is(Held)},
	},
	{
		Library: "Dramatiq sends a job in a SERVER span, which becomes the parent of the job's work", Shown: dramatiq,
		When:  []Test{named("dramatiq.producer.*"), isServer},
		Means: append([]Meaning{reads(messagingQueue, "queue_name"), is(Beside)}, asProducer...),
	},
	{
		Library: "Dramatiq's runs name no queue, and have no spans below them", Shown: dramatiq,
		When:  []Test{named("dramatiq.worker.WorkerThread"), isConsumer},
		Means: []Meaning{sets(messagingSystem, "dramatiq"), reads(messageID, "message_id"), is(Held), is(Beside)},
	},
	{
		Library: "arq adds a job in a CLIENT span, with an attribute of its own for the queue", Shown: arq,
		When:  []Test{has("arq.job.queue"), isClient},
		Means: []Meaning{reads(messagingQueue, "arq.job.queue")},
	},
	{
		Library: "arq runs a job in a SERVER span", Shown: arq,
		When:  []Test{has("arq.job.try"), isServer},
		Means: append([]Meaning{sets(messagingSystem, "arq"), dueIn("arq.job.score")}, asConsumer...),
	},

	// Go.
	{
		Library: "River's inserts name no queue, and its runs say when they were due", Shown: "river",
		When:  []Test{riverScope, isEndOfQueue},
		Means: []Meaning{sets(messagingSystem, "river"), dueIn("scheduled_at")},
	},
	{
		Library: "Middleware for Asynq names the queue in asynq.queue",
		Shown:   "https://github.com/alibaba/loongsuite-go/blob/main/pkg/rules/asynq/setup.go",
		When:    []Test{has("asynq.queue"), isEndOfQueue},
		Means:   []Meaning{reads(messagingQueue, "asynq.queue"), is(Held)},
	},

	// Ruby.
	{
		Library: "Active Job records a job that its backend records too, in a trace of its own", Shown: rubyLibraries,
		When: []Test{
			has("messaging.active_job.adapter.name", "sidekiq", "resque", "que", "delayed_job"), scope(rubyScope + "ActiveJob"), isEndOfQueue,
		},
		Means: []Meaning{is(Wraps)},
	},
	{
		Library: "The backends of Active Job record its jobs like any other", Shown: rubyLibraries,
		When:  []Test{scope(rubyScope+"Sidekiq", rubyScope+"Resque", rubyScope+"Que", rubyScope+"DelayedJob"), isEndOfQueue},
		Means: []Meaning{is(Backend)},
	},
	{
		Library: "Sidekiq and Que can trace their polls and heartbeats in INTERNAL spans", Shown: rubyLibraries,
		When:  []Test{scope(rubyScope+"Sidekiq", rubyScope+"Que"), isInternal},
		Means: []Meaning{asHousekeeping},
	},

	// PHP.
	{
		Library: "Laravel polls in CONSUMER spans without an operation, and has another span for each run", Shown: laravelQueues,
		When:  []Test{laravelScope, isConsumer, named("receive *", "* receive")},
		Means: []Meaning{sets(messagingOperation, "receive"), noMessage},
	},
	{
		Library: "Laravel delivers a released job again", Shown: laravelQueues,
		When:  []Test{laravelScope, isConsumer},
		Means: []Meaning{is(Held)},
	},
	{
		Library: "Laravel has the time of a delayed job in the span that sends it", Shown: laravelQueues,
		When:  []Test{has("messaging.message.delivery_timestamp"), isProducer},
		Means: []Meaning{dueIn("messaging.message.delivery_timestamp")},
	},
	{
		Library: "Laravel sends the jobs of a batch in spans of their own", Shown: laravelQueues,
		When:  []Test{laravelScope, isProducer, has(messageCount)},
		Means: []Meaning{noMessage},
	},
	{
		Library: "Symfony Messenger names no queue, and a transport passes a message on to its sender", Shown: messenger,
		When:  []Test{has("symfony.messenger.transport", "*Sender"), isProducer},
		Means: []Meaning{sets(messagingSystem, "messenger")},
	},
	{
		Library: "Symfony Messenger's runs name no queue", Shown: messenger,
		When:  []Test{has("symfony.messenger.bus"), isConsumer},
		Means: []Meaning{sets(messagingSystem, "messenger")},
	},
	{
		Library: "Symfony Messenger has a CONSUMER span for each bus that passes a message on", Shown: messenger,
		When:  []Test{has("symfony.messenger.bus", "*RoutableMessageBus", "*TraceableMessageBus"), isConsumer},
		Means: []Meaning{asHousekeeping},
	},

	// .NET.
	{
		Library: "Hangfire runs a job in an INTERNAL span, which has a parent unless the job recurs", Shown: hangfire,
		When:  []Test{hangfireScope, isInternal, hasParent},
		Means: append([]Meaning{sets(messagingSystem, "hangfire")}, asConsumer...),
	},
	{
		Library: "Hangfire has no span for adding a job, but says when that was", Shown: hangfire,
		When:  []Test{hangfireScope, has("job.createdat")},
		Means: []Meaning{dueIn("job.createdat"), is(Held)},
	},
}
