package instrumentation

import (
	"context"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
)

// Some instrumentations of queues never make the span of a run the current one, and never give it an error. The work of the run
// is then its sibling, and a failure may show only in that the message runs again.

// minBackoff is the least pause before a retry. Two listeners that get the same message follow each other at once.
const minBackoff = uint64(100 * time.Millisecond)

// messageKeys are the attributes that say which message a run has, and for which of its subscribers.
type messageKeys struct{ id, subscriber []string }

// messageKeys returns no keys for a service without runs.
func (f *FailureSearch) messageKeys(ctx context.Context, own string) (keys messageKeys, _ error) {
	if !f.hasRuns() {
		return keys, nil
	}
	isID := func(key keyWords) bool {
		return len(key) > 1 && key.endsWith("id") && key[:len(key)-1].endsWith("message", "msg", "job", "task")
	}
	all, err := keysLike(ctx, f.Querier, f.Reader.Tenant, f.Within, own, func(key keyWords) bool {
		return isID(key) || key.names("group", "subscription", "queue", "destination", "consumer")
	})
	for _, key := range all {
		if isID(wordsOfKey(key)) {
			keys.id = append(keys.id, key)
		} else {
			keys.subscriber = append(keys.subscriber, key)
		}
	}
	return keys, err
}

func (f *FailureSearch) hasRuns() bool { return totals(f.Totals).ofClass(derived.ClassMessage) > 0 }

// fields returns what a search must select for runBeside and runsAgain.
func (k messageKeys) fields() string {
	const own = "span:parentID, " + instanceFields
	if len(k.id) == 0 {
		return own
	}
	return own + ", " + fields(slices.Concat(k.id, k.subscriber))
}

func (j *judged) listRuns() {
	j.runs = map[string][]int{}
	for i := range j.spans {
		s := &j.spans[i]
		if parent := s.AsText("span:parentID"); s.Kind == ptrace.SpanKindConsumer && j.roles[i] == derived.RoleRequest && strings.Trim(parent, "0") != "" {
			j.runs[parent] = append(j.runs[parent], i)
		}
	}
}

// runsBeside returns the runs that have the same parent as a span.
func (j *judged) runsBeside(i int) []int { return j.runs[j.spans[i].AsText("span:parentID")] }

// runBeside returns the run whose work a span is, although both are children of the sender. Such a span may count as a request
// of its own, and then speaks for the run only if it has failed.
func (j *judged) runBeside(i int) int {
	s, above := &j.spans[i], j.tree.Parent(i)
	isWork := isOutgoing(s) || s.Kind == ptrace.SpanKindInternal && (j.roles[i] != derived.RoleRequest || j.outcomes[i] == derived.OutcomeFailed)
	if !isWork || above != spans.None && !isOutgoing(&j.spans[above]) {
		return spans.None
	}
	for _, k := range j.runsBeside(i) {
		if run := &j.spans[k]; run.Start <= s.Start+rounding && s.End <= run.End+rounding {
			return k
		}
	}
	return spans.None
}

// runsAgain reports whether the same consumer has later got the message of a run once more. Another process may be another
// subscriber.
func (j *judged) runsAgain(r int) bool {
	first := &j.spans[r]
	same := slices.Concat(j.keys.id, j.keys.subscriber, instanceKeys)
	hasID := slices.ContainsFunc(j.keys.id, func(key string) bool { return first.AsText(key) != "" })
	return hasID && slices.ContainsFunc(j.runsBeside(r), func(k int) bool {
		next := &j.spans[k]
		return next.Start >= first.End+minBackoff && next.Operation == first.Operation &&
			!slices.ContainsFunc(same, func(key string) bool { return next.AsText(key) != first.AsText(key) })
	})
}
