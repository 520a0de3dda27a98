package instrumentation

import (
	"context"
	"fmt"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
)

// checkQueues finds the runs that name no queue: those of consumers, and other work that a producer has caused.
func (c *checker) checkQueues(ctx context.Context) error {
	messages := c.totals.sum(func(k *rollups.Key) bool {
		return k.Role == derived.RoleRequest && traffic.ClassOf(k) == derived.ClassMessage
	}).Calls
	var runs []string
	if messages >= minRequests {
		runs = append(runs, traffic.And(traffic.OfClasses(derived.ClassMessage), c.profile.Condition(derived.RoleRequest)))
	}
	if c.totals.ofClass(derived.ClassRoot) >= minRequests {
		runs = append(runs, traffic.OfClasses(derived.ClassRoot)+" && parent.span:kind = producer")
	}
	if runs == nil {
		return nil
	}
	fallbacks := conventionalKeys(naming.QueueFallbacks...)
	hasQueue := anyKey(conventionalKeys(naming.Template, naming.Destination, naming.RoutingKey), hasText)
	isTemporary := anyKey(conventionalKeys(naming.Temporary), "= true")
	found, in, err := c.newest(ctx, UnnamedQueue, fmt.Sprintf("{ %s && %s && !%s && !%s } | select(span:operation, span:class, kind, %s)",
		c.own, traffic.Or(runs...), hasQueue, isTemporary, fields(fallbacks)))
	if err != nil || len(found) < minRequests {
		return err
	}
	named, err := c.fromNamedQueues(ctx, found, fallbacks)
	if messages-named < minRequests { // their producers or a dialect name the queue
		found = slices.DeleteFunc(found, func(s counted) bool { return classOf(&s.Span) == derived.ClassMessage })
	}
	if err != nil || len(found) < minRequests || c.mayLackSpans() {
		return err
	}
	n := c.noticeOf(UnnamedQueue, found)
	examples, err := c.decode(ctx, oneOfEach(found))
	for _, s := range examples {
		n.Statements = addNew(n.Statements, mendQueue(s)...)
	}
	c.report(n, in)
	return err
}

// fromNamedQueues counts the messages that the service gets from queues on the map, except those which have only the name that
// some runs give to their system or their broker.
func (c *checker) fromNamedQueues(ctx context.Context, runs []counted, fallbacks []string) (float64, error) {
	edges, err := c.edges(ctx, c.Service.Name)
	return edges.sum(func(k *rollups.Key) bool {
		isFallback := func(s counted) bool { return s.Text(fallbacks) == k.Client.Name }
		return k.Client.Kind == rollups.Queue && c.isOwn(k.Server) && !slices.ContainsFunc(runs, isFallback)
	}).Calls, err
}

// mendQueue returns the statements for a run. If no attribute has the queue, the span's name stands for it.
func mendQueue(run decoded) (statements []string) {
	if run.Kind() != ptrace.SpanKindConsumer {
		statements = append(statements, set("span.kind", "SPAN_KIND_CONSUMER", inService(run.service), isNamed(run.Name())))
	}
	for _, things := range [][]string{{"queue", "queuename", "topic"}, {"destination", "tube", "stream", "channel", "subject"}} {
		if key := run.keyOf(func(key keyWords, _ string) bool { return key.names(things...) }); key != "" {
			// The producers are in other services.
			return append(statements, copyTo(semconv.DestinationName, key, "(span.kind == SPAN_KIND_CONSUMER or span.kind == SPAN_KIND_PRODUCER)"))
		}
	}
	where := []string{inService(run.service), isNamed(run.Name())}
	for _, key := range conventionalKeys(naming.Destination, naming.RoutingKey) { // other runs of that name may have their queue
		where = append(where, isAbsent(key))
	}
	return append(statements, set(attribute(semconv.DestinationName), literal(run.Name()), where...))
}
