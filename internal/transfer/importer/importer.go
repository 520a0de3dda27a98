// Package importer writes spans from other systems into a store, as blocks that look as if Clew had received
// the spans when they started. It bypasses distributors and ingesters. See docs/import.md.
//
//	tempo, jaeger, spanfile ─► Unit ─► filter.go ─► one batch for each hour ─► blocks ─► manifest ─► journal
//
// An import is safe to repeat because queries and merges count duplicate spans once. The journal only saves
// the work.
package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Unit is a piece of a source, such as a file or a block.
type Unit struct {
	Key  string // identifies the content from one run to the next; empty if nothing does
	Name string // for messages
	// Times is when the spans started, or Always if that is unknown.
	Times Range
	// Searched is set if Read fetches only the wanted part of Times, and not all that the unit has.
	Searched bool
	// SourceTime is the time by the clock of a source that is searched, before the first Read. It is zero if unknown.
	SourceTime time.Time
	// Count returns the number of spans without reading them. It may be nil.
	Count func(context.Context) (int64, error)
	// Read passes the spans to out. They may lie outside wanted. After an error the import goes on with the
	// next unit, unless the error is ErrSourceDown.
	Read func(ctx context.Context, wanted Range, out Output) error
	// More returns the units that Read has found out about. isLead is set if there are any, even if only a run
	// with other options wants them. More may be nil.
	More func() (units []Unit, isLead bool, err error)
}

// ErrSourceDown marks an error that the remaining units would run into as well.
var ErrSourceDown = errors.New("the source cannot be read")

// Output receives what a Unit has read.
type Output interface {
	// Part starts a part of a large unit, at which a later run can resume. Equal numbers must stand for equal
	// spans. If done is true, the part was imported before and may be skipped.
	Part(n int) (done bool, err error)
	// Spans takes OTLP TracesData, and does not retain it. After an error, Read must return.
	Spans(otlp []byte) error
	// Problem reports a piece of the unit that cannot be read.
	Problem(error)
	// Warning reports something that costs no span.
	Warning(string)
}

// Options configure the import into one tenant.
type Options struct {
	Store     backend.Store
	Manifests *manifest.Manifests
	Cluster   string
	Tenant    tenant.ID
	Limits    *limits.Limits
	Policy    *retention.Policy

	Now   time.Time
	Range Range // the start times that the user has asked for
	// RecentFrom, unless it is zero, is the time from which spans would change alerts or remote write.
	RecentFrom time.Time
	// Exclude returns further spans of TracesData to leave out, by their index. It need not judge those whose start is not
	// wanted. It may be nil.
	Exclude func(ctx context.Context, otlp []byte, isWanted func(start uint64) bool) (map[int]Reason, error)

	MemoryBytes int64         // for spans that are not in a block yet
	Checkpoint  time.Duration // time between two commits of what was read
	Again       bool          // ignores the journal
	DryRun      bool          // writes nothing

	// Report is called with each problem and warning.
	Report func(string)
}

// Reason says why spans were left out.
type Reason int

// The reasons, in the order in which they are tested.
const (
	Invalid Reason = iota
	OutsideRange
	PastRetention
	Future
	Recent
	TenantDeleted
	Thinned
	ImportedBefore
	Deleted
	Received
	Reasons // their number
)

// Stored is what a tenant's blocks hold. Spans includes duplicates that are not merged yet.
type Stored struct{ Blocks, Spans int64 }

func storedIn(s *manifest.State) Stored {
	out := Stored{Blocks: int64(len(s.Blocks))}
	for _, e := range s.Blocks {
		out.Spans += int64(e.Rows())
	}
	return out
}

// Plan says what an import is going to do.
type Plan struct {
	Before Stored
	// HasIngested is set if ingesters have stored spans of the tenant.
	HasIngested bool
	// Wanted is Options.Range without the times that are past retention, recent, or in the future.
	Wanted Range
	// RetainedFrom and DeletedBefore are 0 if they exclude nothing.
	RetainedFrom, DeletedBefore uint64
	Thinned                     []Range
	Tombstones                  int
	// ToRead counts the units that will be read, and Skipped the others.
	ToRead  int
	Skipped [Reasons]int
}

// Result counts spans, unless a field says otherwise.
type Result struct {
	Imported   int64 // in committed blocks
	Duplicates int64 // merged with a copy in the same block
	LeftOut    [Reasons]int64
	Blocks     int // committed
	Problems   int // pieces of the source that were not imported
	After      Stored
	// Times covers the starts of the spans that were read and not left out, and LeftOutTimes those of the others.
	Times        Range
	LeftOutTimes [Reasons]Range
}

// Progress may be read while an import runs.
type Progress struct {
	Units, MoreUnits atomic.Int64 // that were read, and that came after the Plan
	Read, Imported   atomic.Int64 // spans
}

// Job is the import into one tenant. Call Select and then Run, once each.
type Job struct {
	Plan     Plan
	Progress Progress

	o       Options
	blocks  *blocklist.List
	journal *journal
	filter  *filter
	units   []Unit // that wait to be read
	skipped []skippedUnit

	hours        map[uint64]*hourBatch // by the start of the hour
	background   *hourBatch            // builder is writing it, or has written it; it is not in hours
	builder      errgroup.Group
	checkpointed time.Time
	newest       uint64 // the latest start of any span that was read and is not in the future
	result       Result
}

type skippedUnit struct {
	Unit
	why Reason
}

// New reads the tenant's manifest and journal. It writes nothing.
func New(ctx context.Context, o Options) (*Job, error) {
	s, err := o.Manifests.Read(ctx, o.Tenant, 0)
	if err != nil {
		return nil, err
	}
	j := &Job{o: o, blocks: blocklist.New(o.Store, o.Manifests, blocklist.Options{}), hours: map[uint64]*hourBatch{}}
	j.filter = newFilter(&j.o)
	if err := j.filter.follow(s); err != nil {
		return nil, err
	}
	if j.journal, err = readJournal(ctx, o.Store, o.Tenant, j.filter.retainedFrom); err != nil {
		return nil, err
	}
	j.Plan = Plan{Before: storedIn(s), HasIngested: len(s.Coverage) > 0, Wanted: j.filter.wanted, RetainedFrom: j.filter.retainedFrom,
		DeletedBefore: j.filter.deletedBefore, Thinned: j.filter.thinned, Tombstones: len(s.Tombstones)}
	return j, nil
}

// timesSlack is how far a span may lie outside Unit.Times. Tempo does not widen the time range of a block for
// late spans.
const timesSlack = uint64(time.Hour)

// Select chooses the units to read, newest first, and completes the Plan.
func (j *Job) Select(units []Unit) {
	j.Plan.ToRead = j.enqueue(units)
	for _, u := range j.skipped {
		j.Plan.Skipped[u.why]++
	}
}

// enqueue adds the units that have to be read, and returns their number.
func (j *Job) enqueue(units []Unit) (added int) {
	for _, u := range units {
		times, needed := u.Times.widen(timesSlack), j.filter.wanted
		if u.Searched {
			times, needed = u.Times, needed.intersect(u.Times)
		}
		why, skip := j.filter.excludesAll(times)
		if !skip && j.done(u.Key).ranges.covers(needed) && !j.ledToMore(u.Key) {
			why, skip = ImportedBefore, true
		}
		if skip {
			j.skipped = append(j.skipped, skippedUnit{u, why})
		} else {
			j.units, added = append(j.units, u), added+1
		}
	}
	slices.SortStableFunc(j.units, func(a, b Unit) int { return cmp.Compare(b.Times.To, a.Times.To) })
	return added
}

// leadKey is the key under which the journal notes that a unit has led to more units. The journal has no names, so
// each run reads such a unit again to find them.
func leadKey(key string) string { return key + " leads to more" }

func (j *Job) ledToMore(key string) bool { return len(j.done(leadKey(key)).ranges) > 0 }

// done returns what earlier runs have imported of a unit or a part.
func (j *Job) done(key string) progress {
	if j.o.Again || key == "" {
		return progress{}
	}
	return j.journal.done[hashKey(key)]
}

// Run imports the selected units. The Result is valid after an error too.
func (j *Job) Run(ctx context.Context) (Result, error) {
	err := j.run(ctx)
	if _ = j.builder.Wait(); j.background != nil { // only after an error
		j.discard(j.background)
	}
	for _, h := range j.hours {
		j.discard(h)
	}
	s, _ := j.o.Manifests.Read(ctx, j.o.Tenant, 0) // after an error, the last known version
	j.result.After = storedIn(s)
	return j.result, err
}

func (j *Job) run(ctx context.Context) error {
	if !j.o.DryRun {
		if err := j.abortPending(ctx); err != nil {
			return err
		}
		if err := j.journal.compact(ctx); err != nil {
			return err
		}
	}
	j.checkpointed = time.Now()
	for len(j.units) > 0 {
		u := new(j.units[0])
		j.units = j.units[1:]
		if err := j.commit(ctx, func(h *hourBatch) bool { return h.start >= u.Times.To }); err != nil {
			return err
		}
		if err := j.read(ctx, u); errors.Is(err, ErrSourceDown) {
			return errors.Join(err, j.commit(ctx, notHeld))
		} else if err != nil {
			return err
		}
		j.Progress.Units.Add(1)
	}
	if err := j.commit(ctx, func(*hourBatch) bool { return true }); err != nil {
		return err
	}
	return j.countSkipped(ctx)
}

// countSkipped adds the spans of the units that were not read to the result.
func (j *Job) countSkipped(ctx context.Context) error {
	for _, u := range j.skipped {
		switch {
		case u.why == ImportedBefore:
			j.result.LeftOut[u.why] += j.done(u.Key).spans
		case u.why != OutsideRange && u.Count != nil:
			n, err := u.Count(ctx)
			if ctx.Err() != nil {
				return context.Cause(ctx)
			} else if err != nil {
				j.o.Report(fmt.Sprintf("warning: %s is left out, and its spans cannot be counted: %v", u.Name, err))
			}
			j.result.LeftOut[u.why] += n
		}
	}
	return nil
}
