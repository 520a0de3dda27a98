package errorgroups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// A joiner first asks for the stamps of the traces that have logged exceptions. It takes from the cache those that
// have not changed, and searches for the records and the spans of the others. A search decodes each batch that has one
// of its traces, so a page of traces is chosen by where they are stored, and not by their time.
const (
	// A record is near the range if it was written at most clockMargin before it, or spanMargin after it. spanMargin is
	// also how far beyond the range the other spans of a request are looked for. The frontend lets such searches exceed
	// limits.query.max_range by twice as much.
	clockMargin, spanMargin = time.Minute, 15 * time.Minute
	// A page has up to maxPageRows spans or records, which is one batch. If memory is short it has fewer, down to
	// minPageRows.
	maxPageRows = storage.RowGroupRows
	minPageRows = 2000
	// rowBytes is the memory of a span or a record in a search result.
	rowBytes = 2 << 10
	// everySpan is a condition. Without any, a search by ID would ignore the selected environment.
	everySpan = `span:id != ""`
)

var recordFields = fmt.Sprintf("span:parentID, event.%s, event.%s, event.%s",
	semconv.ExceptionType, semconv.ExceptionMessage, semconv.ExceptionStack)

// errTooMany ends the reading at bounds.joinedTraces or bounds.joinedSpans.
var errTooMany = errors.New("too many logged exceptions")

// stamped is a trace that has both logged exceptions and spans.
type stamped struct {
	id             trace.ID
	spans, records int
	batch          uint64
	key            cache.Key
	// firstRecord and lastRecord are the times of its records.
	firstRecord, lastRecord uint64
}

// basis is what an answer with stamps rests on. A search may reach another querier, which does not know of a deletion
// yet, or which cannot read a source.
type basis struct {
	version uint64
	failed  map[string]bool // by name
}

// holdsFor reports whether a search has seen the traces as the stamps describe them. A source that both lack does no
// harm, because the stamps of its traces change when it returns.
func (b basis) holdsFor(found *traceql.SearchAnswer) bool {
	lacksMore := slices.ContainsFunc(found.Failed, func(f storage.FailedSource) bool { return !b.failed[f.Name] })
	return b.version != 0 && found.Version == b.version && !found.Replaying && !lacksMore
}

// read fills joiner.traces. After an error it has some of them.
func (j *joiner) read(ctx context.Context) error {
	list, more, err := j.stampTraces(ctx)
	if err != nil {
		return err
	}
	missing, err := j.takeCached(ctx, list)
	if err == nil {
		err = j.readStamped(ctx, missing)
	}
	j.counted = j.count(j.traces)
	j.examples = j.counted.exampleTraces()
	examples := slices.DeleteFunc(list, func(s stamped) bool { return !j.examples[s.id] })
	missing = j.takeExamples(examples)
	if err == nil { // they have become examples, because newer traces have left the range or were deleted
		err = j.readStamped(ctx, missing)
	}
	for _, s := range examples {
		j.counted.setTexts(j.traces[s.id])
		j.cacheExample(s.key, j.traces[s.id])
	}
	if err == nil && more {
		return errTooMany
	}
	return err
}

// stampTraces returns the newest traces whose logged exceptions may count. more is set if a limit has left out others.
func (j *joiner) stampTraces(ctx context.Context) (list []stamped, more bool, err error) {
	records, err := j.stampRecords(ctx)
	if err != nil || len(records.Stamps) == 0 {
		return nil, false, err
	}
	found, err := j.stamps(ctx, j.tenant, j.inRequests("true"), j.widened(spanMargin, spanMargin), tracesOf(records.Stamps))
	if err != nil {
		return nil, false, err
	}
	spansOf := make(map[trace.ID]*errorcount.Stamp, len(found.Stamps))
	for i := range found.Stamps {
		spansOf[found.Stamps[i].Trace] = &found.Stamps[i]
	}
	query := cache.With(cache.DigestOf([...]string{j.recordsWhere, j.inRequests("true"), j.Part, j.anyError(), j.refusals()}), [...]uint64{records.Version, found.Version})
	allSpans := 0
	for _, r := range records.Stamps {
		s := spansOf[r.Trace]
		if s == nil || s.First >= j.req.End || s.Last < j.req.Start {
			continue
		}
		if allSpans >= j.joinedSpans {
			return list, true, nil
		}
		n := min(s.Spans, j.joinedOfTrace)
		allSpans += n
		inputs := cache.With(cache.DigestOf([...]uint64{uint64(r.Spans), r.Sum, uint64(s.Spans), s.Sum}), r.Trace)
		list = append(list, stamped{r.Trace, n, min(r.Spans, j.joinedOfTrace), s.Batch, cache.Key{Tenant: j.tenant, Query: query, Inputs: inputs}, r.First, r.Last})
	}
	return list, records.More, nil
}

func (j *joiner) stamps(ctx context.Context, id tenant.ID, where string, within storage.TimeRange, only []trace.ID) (*errorcount.StampAnswer, error) {
	req := &errorcount.StampRequest{Where: where, Start: within.Start, End: within.End, Traces: only, Limit: j.joinedTraces}
	a, err := call.StampTraces.Ask(ctx, j.q, id, req)
	if err != nil {
		return nil, err
	}
	j.addGaps(&a.Completeness.Completeness)
	j.bases[id] = basis{a.Version, map[string]bool{}}
	for _, f := range a.Completeness.Failed {
		j.bases[id].failed[f.Name] = true
	}
	return a, memory.Of(ctx).Keep(int64(len(a.Stamps)) * stampedBytes)
}

// readStamped reads some traces, about the newest first, and caches them. A trace has more spans than logged
// exceptions, so a page of records is joined in several pages of spans.
func (j *joiner) readStamped(ctx context.Context, list []stamped) error {
	slices.SortStableFunc(list, func(a, b stamped) int { return cmp.Compare(b.batch, a.batch) })
	pace := newPace(ctx)
	for len(list) > 0 {
		outer, _ := j.page(list, rowsInMemory(ctx), func(s *stamped) int { return s.records })
		outer, rows := j.page(outer, pace.rows, func(s *stamped) int { return s.records + s.spans })
		list = list[len(outer):]
		j.unlikeStamps = false
		err := j.eachRecords(ctx, outer, func(ctx context.Context, found *traceql.SearchAnswer) error {
			return j.joinStamped(ctx, outer, recordsByTrace(found.Traces))
		})
		if err != nil {
			return err
		}
		pace.did(rows)
	}
	return nil
}

// pace sizes pages so that each ends before the deadline. A page that does not is lost, and a retry would lose it again.
type pace struct {
	rows            int // of the next page
	began, deadline time.Time
}

func newPace(ctx context.Context) *pace {
	deadline, limited := ctx.Deadline()
	if !limited {
		return &pace{rows: math.MaxInt}
	}
	return &pace{minPageRows, time.Now(), deadline}
}

// did notes the end of a page. At the same speed, the next takes half of the remaining time.
func (p *pace) did(rows int) {
	if p.deadline.IsZero() {
		return
	}
	eachRow := time.Since(p.began)/time.Duration(max(rows, 1)) + 1
	p.rows = max(int(min(time.Until(p.deadline)/2/eachRow, math.MaxInt32)), minPageRows)
	p.began = time.Now()
}

// joinStamped joins those of some traces whose records are given.
func (j *joiner) joinStamped(ctx context.Context, list []stamped, records map[trace.ID]*traceql.Spanset) error {
	list = slices.DeleteFunc(slices.Clone(list), func(s stamped) bool { return records[s.id] == nil })
	for len(list) > 0 {
		page, _ := j.page(list, rowsInMemory(ctx), func(s *stamped) int { return s.spans })
		list = list[len(page):]
		own := make(map[trace.ID]*traceql.Spanset, len(page))
		for _, s := range page {
			own[s.id] = records[s.id]
		}
		joined, err := j.joinPage(ctx, own)
		if err != nil {
			return err
		}
		j.addPage(page, joined)
	}
	return nil
}

// rowsInMemory returns the most rows that a search may return. Records and spans are held together.
func rowsInMemory(ctx context.Context) int {
	return max(memory.Of(ctx).AtOnce(maxPageRows, 2*rowBytes), minPageRows)
}

// page returns the first of some traces, until they have about so many rows.
func (j *joiner) page(list []stamped, most int, rowsOf func(*stamped) int) (_ []stamped, rows int) {
	n := 0
	for rows < most && n < len(list) && (j.MaxTraces == 0 || n < j.MaxTraces) {
		rows += rowsOf(&list[n])
		n++
	}
	return list[:n], rows
}

// eachRecords searches for the logged exceptions of some traces.
func (j *joiner) eachRecords(ctx context.Context, list []stamped, visit spans.Visitor) error {
	ids := make([]trace.ID, len(list))
	within := storage.TimeRange{Start: math.MaxUint64}
	for i, s := range list {
		ids[i] = s.id
		within.Start, within.End = min(within.Start, s.firstRecord), max(within.End, s.lastRecord+1)
	}
	selection := spans.Selection{
		Query:  fmt.Sprintf("{ %s } | select(%s)", j.recordsWhere, recordFields),
		Within: within, Sample: spans.ByID(ids), SpansOfTrace: j.joinedOfTrace, Page: len(ids) + 1,
	}
	return j.each(ctx, j.tenant.Logs(), &selection, visit)
}

func recordsByTrace(page []traceql.TraceMatch) map[trace.ID]*traceql.Spanset {
	records := make(map[trace.ID]*traceql.Spanset, len(page))
	for i := range page {
		if len(page[i].Spansets) > 0 {
			records[page[i].ID] = &page[i].Spansets[0]
		}
	}
	return records
}

// each reads all of a selection, or fails.
func (j *joiner) each(ctx context.Context, id tenant.ID, s *spans.Selection, visit spans.Visitor) error {
	reader := spans.Reader{Source: j.q, Tenant: id, MaxTraces: j.MaxTraces, OnRead: j.addGaps}
	read, err := reader.Each(ctx, s, func(ctx context.Context, page *traceql.SearchAnswer) error {
		if j.outOfTime { // a trace with gaps would put the blame on the wrong spans
			return context.DeadlineExceeded
		}
		j.unlikeStamps = j.unlikeStamps || !j.bases[id].holdsFor(page)
		return visit(ctx, page)
	})
	if err == nil && read.Truncated != "" {
		return errors.New(read.Truncated)
	}
	return err
}

// addGaps notes what a query could not read. The counts of sources stay those of the count of errors. The sources that
// it had no time for may be healthy, so only Answer.Cut tells of them.
func (j *joiner) addGaps(of *storage.Completeness) {
	j.outOfTime = j.outOfTime || of.OutOfTime()
	c := &j.out.Completeness
	c.Gets += of.Gets
	c.Bytes += of.Bytes
	c.Replaying = c.Replaying || of.Replaying
	c.AddFailed(slices.DeleteFunc(slices.Clone(of.Failed), storage.FailedSource.MayBeHealthy))
}

// widened returns the range of the request with margins.
func (j *joiner) widened(before, after time.Duration) storage.TimeRange {
	return storage.TimeRange{Start: j.req.Start - min(uint64(before), max(j.req.Start, 1)-1), End: j.req.End + uint64(after)}
}
