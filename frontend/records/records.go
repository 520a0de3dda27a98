// Package records adds log records to the traces that the APIs look up. See storage/record/doc.go.
package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

type traces = call.List[*trace.Trace]

// Attach wraps a querier so that the traces of every lookup have their log records as events. Queries of a
// companion pass through.
func Attach(querier any) call.Methods {
	next := call.To(querier)
	lookups := &lookups{next: next}
	run := func(ctx context.Context, c call.Call) (any, error) {
		if c.Kind != call.Traces || c.Tenant.IsLogs() || ctx.Value(withoutKey{}) == true {
			return next.Run(ctx, c)
		}
		return lookups.lookUp(ctx, c)
	}
	return call.Methods{Runner: call.RunnerFunc(run)}
}

type withoutKey struct{}

// Without returns a context whose lookups return only spans, for a caller that needs no records.
func Without(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutKey{}, true)
}

// With undoes Without.
func With(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutKey{}, false)
}

// lookups looks up traces with their records.
type lookups struct {
	next call.Runner
	// withoutRecords has the tenants that had no records when a trace was last found. It only decides in which order
	// spans and records are read.
	withoutRecords sync.Map
}

// lookUp reads spans and records side by side, so that a trace without records takes no longer. For a tenant that
// had no records, it reads the spans first, and their answer says whether that is still so.
func (l *lookups) lookUp(ctx context.Context, c call.Call) (any, error) {
	var pending *reading
	if slices.ContainsFunc(c.Tenant.Each(), l.mayHaveRecords) {
		pending = startReading(ctx, l.next, c)
		defer pending.close()
	}
	answer, err := l.next.Run(ctx, c)
	if errors.As(err, new(*memory.FullError)) && pending != nil && pending.close() { // the records may have taken what the spans need
		pending.err = err
		answer, err = l.next.Run(ctx, c)
	}
	if err != nil {
		return answer, err
	}
	found := answer.(*traces)
	if !slices.ContainsFunc(found.List, func(t *trace.Trace) bool { return t != nil }) { // records alone make no trace
		return found, nil
	}
	if l.remember(c.Tenant, found.Completeness.NoRecords); found.Completeness.NoRecords {
		return found, nil
	}
	if pending == nil {
		pending = startReading(ctx, l.next, c)
		defer pending.close()
	}
	<-pending.done
	err = pending.err
	if err == nil {
		err = attachAll(ctx, found, pending.stored)
	}
	if err != nil {
		failed := storage.Failure("log records", err)
		if frontend.Restricted(ctx) {
			failed.Reason = "ask the operator of Clew"
		}
		found.Completeness.AddFailed([]storage.FailedSource{failed})
	}
	return found, nil
}

func (l *lookups) mayHaveRecords(id tenant.ID) bool {
	_, none := l.withoutRecords.Load(id)
	return !none
}

// remember stores what a lookup that found a trace has shown. One of several tenants may not exist, and the number of
// such names has no bound, so only single tenants are added.
func (l *lookups) remember(id tenant.ID, noRecords bool) {
	switch {
	case id.Many():
	case noRecords:
		l.withoutRecords.Store(id, true)
	default:
		l.withoutRecords.Delete(id)
	}
}

// reading is a lookup of records in the background.
type reading struct {
	stored *traces
	err    error
	done   chan struct{} // closed when stored and err are set

	cancel, release func()
	account         *memory.Account
}

func startReading(ctx context.Context, next call.Runner, c call.Call) *reading {
	r := &reading{done: make(chan struct{})}
	ctx, release := memory.Step(ctx)
	r.release = sync.OnceFunc(release)
	ctx, r.cancel = context.WithCancel(ctx)
	r.account = memory.Of(ctx)
	// The caller's range covers the spans, and a record may be written after its span has ended.
	req := &call.Lookup{IDs: c.Request.(*call.Lookup).IDs}
	go func() {
		defer close(r.done)
		defer func() {
			if p := recover(); p != nil { // the handler of the request cannot catch it
				r.err = fmt.Errorf("bug: %v", p)
			}
		}()
		r.stored, r.err = call.Traces.Ask(ctx, next, c.Tenant.Logs(), req)
	}()
	return r
}

// close ends the lookup, frees its memory, and reports whether it held any. It may be called again.
func (r *reading) close() (heldMemory bool) {
	heldMemory = r.account.Held() > 0
	r.cancel()
	<-r.done
	r.stored = nil
	r.release()
	return heldMemory
}

// attachAll adds the records in stored to the traces in found. The counts of sources stay those of the spans.
func attachAll(ctx context.Context, found, stored *traces) error {
	c, of := &found.Completeness, &stored.Completeness
	c.Gets, c.Bytes = c.Gets+of.Gets, c.Bytes+of.Bytes
	c.Replaying = c.Replaying || of.Replaying
	c.AddFailed(of.Failed)
	for i, t := range found.List {
		if t == nil {
			continue
		}
		list := record.List(stored.List[i])
		if len(list) > record.MaxAttached {
			c.AddFailed([]storage.FailedSource{{Name: "log records of trace " + t.ID.String(), Kind: storage.FailureLargeTrace,
				Reason: fmt.Sprintf("it has %s, and the limit is %s. Exceptions and messages are shown first, then the most severe",
					plural.Of(len(list), "record"), plural.Of(record.MaxAttached, "record"))}})
		}
		with, err := record.Attach(ctx, t, record.Limit(list, record.MaxAttached))
		if err != nil {
			return err
		}
		found.List[i] = with
	}
	return nil
}
