package dialect

const (
	bullAdd  = "Producer add mails.welcome | bullmq.queue.name=mails | bullmq.queue.operation=add | bullmq.job.id=7"
	bullRun  = "Consumer process mails | bullmq.queue.name=mails | bullmq.queue.operation=process | bullmq.job.id=7"
	bullLock = "Internal extendLocks mails | bullmq.queue.name=mails | bullmq.queue.operation=extendLocks"

	appSignalRun = "Consumer process mails | messaging.system=bullmq | messaging.destination.name=mails"

	celeryRun = "Consumer run/charge | celery.action=run"
	rqStep    = "Client perform | messaging.system=Python RQ | messaging.operation.type=process | rq.job.id=a1"
	taskiqRun = "Consumer execute/mail | taskiq.action=execute"
	arqAdd    = "Client mail | arq.job.id=a1 | arq.job.queue=arq:queue"
	arqRun    = "Server mail | arq.job.id=a1 | arq.job.try=1 | arq.job.score=1800000000000"

	ofRiver    = " | scope: github.com/riverqueue/rivercontrib/otelriver"
	ofSidekiq  = " | scope: OpenTelemetry::Instrumentation::Sidekiq"
	ofLaravel  = " | scope: io.opentelemetry.contrib.php.laravel.queue.worker"
	ofBus      = ` | symfony.messenger.bus=Symfony\Component\Messenger\`
	ofDoctrine = ` | symfony.messenger.transport=Symfony\Component\Messenger\Bridge\Doctrine\Transport\Doctrine`

	activeJobRun = "Consumer default process | scope: OpenTelemetry::Instrumentation::ActiveJob | messaging.active_job.adapter.name=sidekiq"

	hangfireRun = "Internal JOB Mailer.Send | scope: OpenTelemetry.Instrumentation.Hangfire | job.createdat=2027-01-08T10:00:00.0000000Z"
)

var _ = cases(
	rowCase{
		"Most job queues delay",
		[]string{appSignalRun, "Consumer default process | messaging.system=sidekiq"},
		[]string{"Consumer orders process | messaging.system=kafka"},
	},

	rowCase{
		"BullMQ adds the jobs of a flow",
		[]string{bullAdd + " | bullmq.queue.operation=addFlow", bullAdd + " | bullmq.queue.operation=addBulkFlows | bullmq.job.bulk.count=2"},
		[]string{bullAdd + " | bullmq.queue.operation=addNode", bullAdd + " | bullmq.queue.operation=addBulk"},
	},
	rowCase{"BullMQ names the queue", []string{bullAdd, bullRun}, []string{bullLock, appSignalRun}},
	rowCase{
		"BullMQ reports a failed run",
		[]string{bullRun + " | event: job failed", bullRun + " | event: exception | event: job failed"},
		// The program may record an exception that it handles, and the check for stalled jobs has the event too.
		[]string{bullRun + " | event: exception | event: job completed", bullLock + " | event: job failed"},
	},
	rowCase{"BullMQ reports a job that it could not add", []string{bullAdd + " | event: exception"}, []string{bullAdd, bullRun + " | event: exception"}},
	rowCase{"BullMQ polls", []string{bullLock}, []string{bullRun, "Internal render mail"}},
	rowCase{
		"BullMQ has the time of a repeated job",
		[]string{bullRun + " | bullmq.job.id=repeat:digest:1800000000000"},
		[]string{bullRun + " | bullmq.job.id=1800000000000"},
	},
	rowCase{"AppSignal's instrumentation of BullMQ has the delay", []string{appSignalRun + " | messaging.bullmq.job.opts.delay=5000"}, []string{appSignalRun}},
	rowCase{
		"AppSignal's instrumentation of BullMQ has the time",
		[]string{appSignalRun + " | messaging.bullmq.job.repeatJobKey=digest | messaging.message.id=repeat:digest:1800000000000"},
		[]string{appSignalRun + " | messaging.message.id=repeat:1800000000000"},
	},

	rowCase{"Celery leaves no status", []string{celeryRun + " | celery.retry.reason=Retry in 1s"}, []string{celeryRun + " | celery.retries=1"}},
	rowCase{"Celery has the time", []string{celeryRun + " | celery.eta=2027-01-08T10:00:00+00:00"}, []string{celeryRun}},
	rowCase{"RQ records a failure", []string{rqStep}, []string{rqStep + " | name: handle_job_failure mails", "Client perform"}},
	rowCase{
		"RQ says that its callbacks",
		[]string{rqStep + " | name: handle_job_success mails", rqStep + " | name: failure_callback"},
		[]string{rqStep, rqStep + " | kind: Consumer | name: consume mails_callback"},
	},
	rowCase{
		"RQ publishes a scheduled",
		[]string{"Producer schedule mails | rq.job.id=a1 | messaging.operation.type=create"},
		[]string{"Producer publish mails | rq.job.id=a1 | messaging.operation.type=send", "Producer create mails | messaging.operation.type=create"},
	},
	rowCase{"Taskiq names no queue", []string{taskiqRun, "Producer send/mail | taskiq.action=send"}, []string{celeryRun}},
	rowCase{"Taskiq leaves no status", []string{taskiqRun + " | taskiq.retry.reason=timed out"}, []string{taskiqRun + " | taskiq.retry_on_error=true"}},
	rowCase{"Remoulade names no queue", []string{"Consumer remoulade/process | remoulade.action=run"}, []string{celeryRun}},
	rowCase{
		"Dramatiq sends a job",
		[]string{"Server dramatiq.producer.mail | queue_name=mails"},
		[]string{"Server POST /jobs | queue_name=mails", "Internal dramatiq.producer.mail"},
	},
	rowCase{"Dramatiq's runs", []string{"Consumer dramatiq.worker.WorkerThread"}, []string{"Server dramatiq.producer.mail", celeryRun}},
	rowCase{"arq adds a job", []string{arqAdd}, []string{arqAdd + " | arq.job.queue= | error: Job with this ID already exists"}},
	rowCase{"arq runs a job", []string{arqRun}, []string{arqAdd, "Server GET /jobs | arq.job.id=a1"}},

	rowCase{
		"River's inserts",
		[]string{"Producer river.insert_many" + ofRiver, "Consumer river.work | scheduled_at=2027-01-08T10:00:00Z" + ofRiver},
		[]string{"Consumer work | scope: shop | scheduled_at=2027-01-08T10:00:00Z"},
	},
	rowCase{"Middleware for Asynq", []string{"Consumer mail process | asynq.queue=default"}, []string{"Internal inspect | asynq.queue=default"}},

	rowCase{
		"Active Job records",
		[]string{activeJobRun, activeJobRun + " | kind: Producer | messaging.active_job.adapter.name=resque"},
		[]string{activeJobRun + " | messaging.active_job.adapter.name=solid_queue", activeJobRun + " | kind: Internal | name: default discard"},
	},
	rowCase{"The backends of Active Job", []string{"Consumer default process" + ofSidekiq}, []string{activeJobRun, "Internal Sidekiq::Launcher#heartbeat" + ofSidekiq}},
	rowCase{
		"Sidekiq and Que",
		[]string{"Internal Sidekiq::Launcher#heartbeat" + ofSidekiq, "Internal Que::Poller#poll | scope: OpenTelemetry::Instrumentation::Que"},
		[]string{"Consumer default process" + ofSidekiq},
	},

	rowCase{
		"Laravel polls",
		[]string{"Consumer receive queues:default" + ofLaravel, "Consumer (anonymous) receive | scope: io.opentelemetry.contrib.php.laravel"},
		[]string{"Consumer process queues:default" + ofLaravel, "Consumer receive orders | scope: shop"},
	},
	rowCase{"Laravel delivers", []string{"Consumer process queues:default" + ofLaravel}, []string{"Internal sync process" + ofLaravel}},
	rowCase{
		"Laravel has the time",
		[]string{"Producer create queues:default | messaging.message.delivery_timestamp=1800000000"},
		[]string{"Producer create queues:default" + ofLaravel},
	},
	rowCase{
		"Laravel sends the jobs of a batch",
		[]string{"Producer send queues:default | messaging.batch.message_count=3" + ofLaravel},
		[]string{"Producer create queues:default" + ofLaravel, "Producer send orders | messaging.batch.message_count=3 | scope: shop"},
	},
	rowCase{
		"Symfony Messenger names no queue",
		[]string{"Producer SEND Mail" + ofDoctrine + "Sender"},
		[]string{"Producer SEND Mail" + ofDoctrine + "Transport", "Producer DISPATCH Mail" + ofBus + "MessageBus"},
	},
	rowCase{"Symfony Messenger's runs", []string{"Consumer CONSUME Mail" + ofBus + "MessageBus"}, []string{"Producer DISPATCH Mail" + ofBus + "MessageBus"}},
	rowCase{
		"Symfony Messenger has a CONSUMER span",
		[]string{"Consumer CONSUME Mail" + ofBus + "RoutableMessageBus"},
		[]string{"Consumer CONSUME Mail" + ofBus + "MessageBus"},
	},

	rowCase{"Hangfire runs a job", []string{hangfireRun + " | parent: 1"}, []string{hangfireRun}},
	rowCase{"Hangfire has no span", []string{hangfireRun}, []string{hangfireRun + " | scope: shop"}},
)
