package importer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/distributor/otlpwire"
	logrecord "github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/spanlimit"
	"github.com/clewtrace/clew/storage/tenant/reasons"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// maxProblemsNamed limits the messages about one unit.
	maxProblemsNamed = 20
	// searchLag is how long a span may take to become searchable in a source.
	searchLag = uint64(5 * time.Minute)
	// expansionFactor is more than the memory that real spans take, as a multiple of their size in OTLP.
	expansionFactor = 8
)

// task is a unit or a part. It enters the journal when it has been read and all its spans are committed.
type task struct {
	key      string
	searched bool
	// sourceTime is that of a unit that is searched.
	sourceTime time.Time
	before     progress // of earlier runs
	// waits counts the uncommitted hours with spans of the task, and 1 while it is being read.
	waits  int
	failed bool
	// older and newer are set if the task has spans before or after the wanted times.
	older, newer bool
	spans        int64  // imported by this run or an earlier one
	newest       uint64 // the latest start of any span
}

func (j *Job) newTask(key string, searched bool) *task {
	return &task{key: key, searched: searched, before: j.done(key), waits: 1}
}

// release ends one of the waits of a task.
func (j *Job) release(t *task) {
	if t.waits--; t.waits > 0 || t.failed || t.key == "" {
		return
	}
	// If no span lay outside the wanted times, a run that wants more has no reason to read the task again.
	covered := Always
	if t.older || t.searched {
		covered.From = j.filter.wanted.From
	}
	if t.newer || t.searched {
		covered.To = j.filter.wanted.To
	}
	if t.searched {
		covered.To = min(covered.To, j.searchableBefore(t.sourceTime))
	}
	j.journal.add(t.key, progress{union(covered), t.spans, t.newest})
}

// searchableBefore returns the time before which a source has had all its spans. Any clock may be ahead, so only a span
// shows that the source has reached some time.
func (j *Job) searchableBefore(sourceTime time.Time) uint64 {
	now := j.newest
	if !sourceTime.IsZero() {
		now = min(j.filter.now, Nanos(sourceTime))
	}
	return min(j.newest+1, now-min(now, searchLag))
}

// unitReader is the Output of one unit.
type unitReader struct {
	j        *Job
	ctx      context.Context
	unit     *Unit
	tasks    []*task // the unit's, and then that of the current part if there is one
	problems int
	err      error // ends the import

	valid, byHour otlpwire.Splitter
	editor        otlpwire.Editor
	ids           []trace.ID
	starts        []uint64
	groups        []int
}

// read reads a unit. It returns only the errors that end the import.
func (j *Job) read(ctx context.Context, u *Unit) error {
	r := &unitReader{j: j, ctx: ctx, unit: u, tasks: []*task{j.newTask(u.Key, u.Searched)}}
	r.tasks[0].sourceTime = u.SourceTime
	if u.Times != Always {
		r.tasks[0].newest = u.Times.To
	}
	err := u.Read(ctx, j.filter.wanted.intersect(u.Times), r)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case r.err != nil:
		return r.err
	case errors.Is(err, ErrSourceDown):
		return fmt.Errorf("%s: %w", u.Name, err)
	case err != nil:
		r.Problem(err)
	}
	r.followLeads()
	if more := r.problems - maxProblemsNamed; more > 0 {
		j.o.Report(fmt.Sprintf("cannot read %s: %d more problems", u.Name, more))
	}
	for _, t := range r.tasks {
		j.release(t)
	}
	return j.checkpoint(ctx)
}

// followLeads adds the units that reading has found out about.
func (r *unitReader) followLeads() {
	if r.unit.More == nil {
		return
	}
	units, isLead, err := r.unit.More()
	if err != nil {
		r.Problem(err)
	}
	if isLead {
		r.j.journal.add(leadKey(r.unit.Key), progress{ranges: ranges{Always}, newest: r.tasks[0].newest})
		r.j.Progress.MoreUnits.Add(int64(r.j.enqueue(units)))
	}
}

// Problem implements Output.
func (r *unitReader) Problem(err error) {
	for _, t := range r.tasks {
		t.failed = true
	}
	r.j.result.Problems++
	if r.problems++; r.problems <= maxProblemsNamed {
		r.j.o.Report(fmt.Sprintf("cannot read %s: %v", r.unit.Name, err))
	}
}

// Warning implements Output.
func (r *unitReader) Warning(text string) {
	r.j.o.Report(fmt.Sprintf("warning: %s: %s", r.unit.Name, text))
}

// Part implements Output.
func (r *unitReader) Part(n int) (done bool, err error) {
	whole, wanted := r.tasks[0], r.j.filter.wanted
	if len(r.tasks) > 1 {
		r.j.release(r.tasks[1])
		r.tasks = r.tasks[:1]
	}
	if r.err = r.j.checkpoint(r.ctx); r.err != nil {
		return false, r.err
	}
	if whole.key == "" {
		return false, nil
	}
	part := r.j.newTask(fmt.Sprintf("%s part %d", whole.key, n), false)
	if done := part.before; len(done.ranges) > 0 && done.ranges.covers(wanted) {
		whole.older = whole.older || !done.ranges.covers(Range{0, wanted.To})
		whole.newer = whole.newer || !done.ranges.covers(Range{wanted.From, Always.To})
		whole.spans, whole.newest = whole.spans+done.spans, max(whole.newest, done.newest)
		r.j.result.LeftOut[ImportedBefore] += done.spans
		return true, nil
	}
	r.tasks = append(r.tasks, part)
	return false, nil
}

// Spans implements Output.
func (r *unitReader) Spans(otlp []byte) error {
	if r.err == nil {
		r.err = r.ctx.Err()
	}
	if r.err == nil {
		r.err = r.add(otlp)
	}
	return r.err
}

func (r *unitReader) add(otlp []byte) error {
	j := r.j
	otlp = r.validate(logrecord.Detach(r.limit(otlp))) // a trace that was downloaded from Clew shows its log records as events
	if len(otlp) == 0 {
		return nil
	}
	if err := j.filter.refresh(r.ctx); err != nil {
		return err
	}
	hours, err := r.assignHours(otlp)
	if err != nil {
		return err
	}
	next := 0
	split, err := r.byHour.Split(otlp, func(trace.ID) int { next++; return r.groups[next-1] })
	if err != nil {
		return err
	}
	for i, start := range hours {
		spans := split.Parts[i+1].Payload
		if rules := j.filter.attributes; rules != nil {
			spans, _ = r.editor.Edit(spans, rules, j.o.Now)
		}
		if spans, err = j.filter.redactions.Strip(r.ctx, spans); err != nil {
			return err
		}
		rejected, err := j.append(start, spans, r.tasks)
		if r.reject(rejected); err != nil {
			r.Problem(err)
		}
	}
	return j.limitMemory(r.ctx)
}

// limit returns the spans that do not expand beyond the limits.
func (r *unitReader) limit(otlp []byte) []byte {
	budget := spanlimit.NewBudget(max(r.j.o.MemoryBytes, expansionFactor*int64(len(otlp))))
	otlp = spanlimit.Traces.Limit(otlp, &budget)
	if n := budget.Dropped[reasons.RequestTooLarge]; n > 0 { // a run with more memory can read them
		r.Problem(fmt.Errorf("%d of its spans: %s: raise --memory-mib", n, reasons.RequestTooLarge))
		delete(budget.Dropped, reasons.RequestTooLarge)
	}
	r.reject(budget.Dropped)
	return otlp
}

// validate returns the spans whose IDs are valid, and sets r.ids and r.starts for them.
func (r *unitReader) validate(otlp []byte) []byte {
	r.ids = r.ids[:0]
	split, err := r.valid.Split(otlp, func(id trace.ID) int { r.ids = append(r.ids, id); return 0 })
	if err == nil {
		otlp, r.starts = split.Parts[0].Payload, r.starts[:0]
		EachSpan(otlp, func(_, span []byte) { r.starts = append(r.starts, StartOf(span)) })
		if len(r.starts) != len(r.ids) {
			err = otlpwire.ErrMalformed
		}
	}
	if err != nil {
		r.Problem(err)
		return nil
	}
	r.reject(split.Dropped)
	r.j.Progress.Read.Add(int64(len(r.ids)))
	return otlp
}

// reject counts spans that Clew would not accept from a client either. Reading them again would not help, so
// the tasks still succeed.
func (r *unitReader) reject(byReason map[string]int) {
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		r.j.result.LeftOut[Invalid] += int64(byReason[reason])
		r.j.result.Problems++
		if r.problems++; r.problems <= maxProblemsNamed {
			r.j.o.Report(fmt.Sprintf("cannot read %s: %d of its spans: %s", r.unit.Name, byReason[reason], reason))
		}
	}
}

// StartOf returns the start time of an encoded span.
func StartOf(span []byte) (start uint64) {
	const startField = 7
	for i := 0; i >= 0 && i < len(span); {
		var f trace.Field
		if f, i = trace.NextField(span, i); f.Num == startField {
			start = f.Val
		}
	}
	return start
}

// EachSpan calls yield for each span in TracesData, with the ResourceSpans that holds it.
func EachSpan(otlp []byte, yield func(resourceSpans, span []byte)) {
	trace.EachOccurrence(otlp, 1, func(resource []byte) {
		trace.EachOccurrence(resource, 2, func(scope []byte) {
			trace.EachOccurrence(scope, 2, func(span []byte) { yield(resource, span) })
		})
	})
}

// assignHours sets r.groups for each span: 0 if it is left out, and otherwise 1 + the index of its hour in
// the result.
func (r *unitReader) assignHours(otlp []byte) (hours []uint64, err error) {
	f := r.j.filter
	deleted, err := f.deleted.Has(r.ctx, r.ids)
	if err != nil {
		return nil, err
	}
	var further map[int]Reason
	if exclude := r.j.o.Exclude; exclude != nil {
		isWanted := func(start uint64) bool {
			_, excluded := f.excludes(start)
			return !excluded
		}
		if further, err = exclude(r.ctx, otlp, isWanted); err != nil {
			return nil, err
		}
	}
	r.groups = r.groups[:0]
	groupOf, group := map[uint64]int{}, 0
	for i, start := range r.starts {
		why, excluded := f.excludes(start)
		if why == PastRetention && start == 0 { // it has no start, and no retention would be long enough
			why = Invalid
		}
		if start < f.now {
			r.j.newest = max(r.j.newest, start)
		}
		for _, t := range r.tasks {
			t.older, t.newer, t.newest = t.older || start < f.wanted.From, t.newer || start >= f.wanted.To, max(t.newest, start)
			if !excluded && t.before.ranges.has(start) {
				why, excluded = ImportedBefore, true
			}
		}
		if !excluded && deleted != nil && deleted.Has(i) {
			why, excluded = Deleted, true
		}
		if !excluded {
			why, excluded = further[i]
		}
		for _, t := range r.tasks {
			if why == Recent && f.wanted.has(start) { // the journal would take the span for imported
				t.failed = true
			}
			if !excluded || why == ImportedBefore {
				t.spans++
			}
		}
		if excluded {
			r.j.result.LeftOut[why]++
			if why != Invalid {
				r.j.result.LeftOutTimes[why] = r.j.result.LeftOutTimes[why].with(start)
			}
			r.groups = append(r.groups, 0)
			continue
		}
		r.j.result.Times = r.j.result.Times.with(start)
		if h := start / hour * hour; group == 0 || hours[group-1] != h {
			if group = groupOf[h]; group == 0 {
				hours = append(hours, h)
				group, groupOf[h] = len(hours), len(hours)
			}
		}
		r.groups = append(r.groups, group)
	}
	return hours, nil
}
