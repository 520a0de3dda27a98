package findings

import (
	"cmp"
	"context"
	"encoding/hex"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// This file finds the texts that a finding quotes: the reason of a proxy, a logged exception and a root cause.

// proxyReason returns what proxies say about the sampled calls of a group: the reasons that many have, commonest first.
func (g *group) proxyReason() string {
	counts := map[string]int{}
	all := 0
	for _, e := range g.conditions() {
		for _, s := range e.origins {
			counts[s.nearestProxyReason()]++
			all++
		}
	}
	reasons := slices.DeleteFunc(slices.Sorted(maps.Keys(counts)), func(reason string) bool {
		return reason == "" || float64(counts[reason]) < minRelevantShare*float64(all)
	})
	slices.SortStableFunc(reasons, func(a, b string) int { return counts[b] - counts[a] })
	return strings.Join(reasons, ", or that ")
}

// nearestProxyReason returns the reason of a span, of a proxy that passes its call on, or of the nearest one above it. A
// cancelled span only says that its caller has left.
func (s *span) nearestProxyReason() string {
	at := s
	for len(at.children) > 0 && at.children[len(at.children)-1].proxy && at.kind == kindClient {
		at = at.children[len(at.children)-1]
	}
	for at.awaited && (at.proxyReason == "" || at.outcome == derived.OutcomeCancelled) {
		at = at.parent
	}
	return at.proxyReason
}

// loggedExceptions selects the records of exceptions. The parent of a record is its span.
const loggedExceptions = `{ ` + record.Exceptions + ` } | select(span:parentID, event.` + semconv.ExceptionMessage + ", event." + semconv.ExceptionType + ")"

// spanKey identifies a span as a search result names it.
type spanKey struct {
	trace trace.ID
	id    string
}

// findLoggedException sets the message of a finding to the exception that most of its failed calls have logged, and
// its example to one of those calls. It changes nothing if they have logged none. query selects the calls.
func (f *finder) findLoggedException(ctx context.Context, found *Finding, query string, during period) error {
	calls, err := f.read(ctx, newSample(found.group.fleet), query, during, found.group.lead().during.StoredErrors, newerHalf)
	if err != nil || len(calls) == 0 {
		return err
	}
	callOf := map[spanKey]*span{}
	var ids []trace.ID
	for _, call := range calls {
		for _, s := range call.mayLogFailure() {
			callOf[spanKey{s.trace, s.id.String()}] = call
		}
		if !slices.Contains(ids, call.trace) {
			ids = append(ids, call.trace)
		}
	}
	reader := spans.Reader{Source: f.source, Tenant: f.tenant.Logs(), OnRead: f.addCompleteness}
	logged, err := reader.First(ctx, spans.Selection{Query: loggedExceptions, Sample: spans.ByID(ids), Page: len(ids), SpansOfTrace: maxJudgedCalls,
		Within: record.AnyTime})
	if err != nil {
		return err
	}
	message, with := commonestText(logged.Traces, semconv.ExceptionMessage, callOf)
	// Messages with IDs in them all differ.
	if kind, ofKind := commonestText(logged.Traces, semconv.ExceptionType, callOf); len(ofKind) > 2*len(with) {
		message, with = kind, ofKind
	}
	if float64(len(with)) >= minExplained*float64(len(calls)) {
		found.Message = message
		found.Example = with[0].example()
	}
	return nil
}

// addException reads the stack trace of the exception with a finding's message, in the trace of its example. That has
// its type, and what it wraps: frameworks wrap all kinds of failures in one exception. withRecords has it look in log
// records too.
func (f *finder) addException(ctx context.Context, found *Finding, withRecords bool, during period) error {
	if found.Message == "" || found.Example == nil {
		return nil
	}
	var id trace.ID
	if _, err := hex.Decode(id[:], []byte(found.Example.TraceID)); err != nil {
		return err
	}
	const stack = "event." + semconv.ExceptionStack
	stacks := spans.Selection{Query: "{ " + stack + " != nil } | select(" + stack + ")", Sample: spans.ByID([]trace.ID{id}), Page: 1,
		SpansOfTrace: maxJudgedCalls, Within: storage.TimeRange{Start: during.Start - min(during.Start, traceMargin), End: during.End + traceMargin}}
	tenants := []tenant.ID{f.tenant}
	if withRecords {
		tenants = append(tenants, f.tenant.Logs())
	}
	for _, of := range tenants {
		if of.IsLogs() {
			stacks.Within = record.AnyTime
		}
		read, err := spans.Reader{Source: f.source, Tenant: of, OnRead: f.addCompleteness}.First(ctx, stacks)
		if err != nil {
			return err
		}
		found.quoteStacks(read.Traces)
		if found.RootCause != "" {
			break
		}
	}
	return nil
}

// quoteStacks takes what says more than Message from the first selected stack traces whose outermost exception has it.
func (f *Finding) quoteStacks(read []traceql.TraceMatch) {
	if len(read) == 0 || len(read[0].Spansets) == 0 {
		return
	}
	message := strings.TrimSuffix(f.Message, "…")
	for _, s := range read[0].Spansets[0].Spans {
		for _, a := range s.Attributes {
			outer := errorkind.InStack(a.Value.S)
			isSame := strings.Contains(outer.Type+": "+outer.Message, message) || outer.Message != "" && strings.Contains(message, outer.Message)
			if !isSame {
				continue
			}
			name := outer.Type[strings.LastIndex(outer.Type, ".")+1:]
			if outer.Message != "" && strings.HasPrefix(message, outer.Message) && name != "Error" && !strings.Contains(message, name) {
				f.exception = cmp.Or(f.exception, name)
			}
			root := errorkind.RootCause(a.Value.S)
			_, said, _ := strings.Cut(root, ": ")
			if root != "" && !strings.Contains(message, cmp.Or(said, root)) {
				f.RootCause = root
				return
			}
		}
	}
}

// mayLogFailure returns the spans in which the exception of a failed call may be logged: those of its service inside
// it, and those around it, whose handlers catch the exception.
func (s *span) mayLogFailure() (found []*span) {
	for inside := range s.below {
		if inside.service == s.service {
			found = append(found, inside)
		}
	}
	for ; !s.isOuter(); s = s.parent {
		found = append(found, s.parent)
	}
	return found
}

// commonestText returns the value of an attribute that the records of most calls have, and those calls.
func commonestText(records []traceql.TraceMatch, key string, callOf map[spanKey]*span) (text string, calls []*span) {
	with := map[string][]*span{}
	for i := range records {
		for _, r := range spans.In(&records[i]) {
			call, value := callOf[spanKey{records[i].ID, r.AsText("span:parentID")}], r.AsText(key)
			if call != nil && value != "" && !slices.Contains(with[value], call) {
				with[value] = append(with[value], call)
			}
		}
	}
	for _, value := range slices.Sorted(maps.Keys(with)) {
		if len(with[value]) > len(calls) {
			text, calls = value, with[value]
		}
	}
	return text, calls
}
