package view

import (
	"context"
	"math/bits"
	"slices"
	"strings"

	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/engine/rollups"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
)

// Rollups returns the rollups of the source that agree with the view.
//
// Every user sees the service, name, kind, status and times of every span, so redaction does not
// affect the rollup of operations, and hidden rows are subtracted from it. The other rollups cannot
// be corrected that way, and are not offered where something is redacted or deleted.
func (v View) Rollups() (r plan.Rollups) {
	s := v.set
	_, isBlock := v.source().BlockKey()
	intact := s.reader == nil && !v.namesIncludeDeleted()
	if intact {
		r |= plan.AttributeNames | plan.OperationNames
	}
	if isBlock && s.Shard.All() {
		if r |= plan.Operations; s.reader == nil {
			r |= plan.Resources
		}
		if intact {
			r |= plan.Edges
		}
	}
	return r
}

// Rollup returns the rollups of a block for which Rollups has them.
func (v View) Rollup() storage.MinuteCounter {
	return rollup{v.source().Handle.(storage.MinuteCounter), v}
}

type rollup struct {
	storage.MinuteCounter
	view View
}

// Minutes implements storage.MinuteCounter. It returns the block's rollup less the hidden rows.
func (r rollup) Minutes(ctx context.Context) (list []storage.SpanMinutes, ok bool, err error) {
	v := r.view
	list, ok, err = r.MinuteCounter.Minutes(ctx)
	if !ok || err != nil || len(v.hiddenDuplicates()) == 0 && !v.set.tombstones.mayHold(v.Source) {
		return list, ok, err
	}
	digest, _ := v.Digest()
	key := cache.Key{Tenant: v.set.Tenant, Inputs: digest}
	hidden, cached := cachedHidden.Get(v.set.Cache, key)
	if !cached {
		if hidden, err = v.countHidden(ctx); err != nil {
			return nil, false, err
		}
		cachedHidden.Put(v.set.Cache, key, hidden)
	}
	list, ok = hidden.subtractFrom(list)
	return list, ok, nil
}

// hiddenRows is the rollup of the rows that a view hides.
type hiddenRows struct {
	of    map[operation]map[bucket]bucketCount
	bytes int64
}

// operation is the key of a storage.SpanMinutes.
type operation struct {
	service, name                    string
	kind, status                     int32
	hasService, onMinute, noDuration bool
}

// bucket is a minute, and the Exp of a storage.DurationCount.
type bucket struct {
	minute uint32
	exp    uint8
}

type bucketCount struct {
	spans uint32
	sum   uint64
}

var cachedHidden = cache.Kind[*hiddenRows]{Name: "hidden_rows", Size: func(h *hiddenRows) int64 { return h.bytes }}

// rollupFields are the columns from which a rollup is made.
var rollupFields = []storage.Field{{Of: storage.OfResource, Key: "service.name"}, {Of: storage.OfName}, {Of: storage.OfKind}, {Of: storage.OfStatus},
	{Of: storage.OfStart}, {Of: storage.OfDuration}}

// countHidden reads the pages that have hidden rows.
func (v View) countHidden(ctx context.Context) (*hiddenRows, error) {
	batches, err := v.Batches(ctx)
	if err != nil {
		return nil, err
	}
	h := &hiddenRows{of: map[operation]map[bucket]bucketCount{}}
	batches = slices.DeleteFunc(batches, func(b Batch) bool { return b.Traces == nil && b.Except == nil })
	return h, v.set.Step(ctx, "count copies", v.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		prefetch := snapshot.NewPrefetch(SpansOf(batches), func(context.Context, int) []storage.Field { return rollupFields }).Start(ctx)
		for n := range batches {
			step.Spans += int64(batches[n].Spans.Rows())
			if err := v.set.ReadBatch(ctx, prefetch, n, 0, func(ctx context.Context) error { return h.add(ctx, &batches[n]) }); err != nil {
				return err
			}
		}
		return nil
	})
}

// add counts the hidden rows of a batch.
func (h *hiddenRows) add(ctx context.Context, b *Batch) error {
	counted, err := b.Rows(ctx)
	if err != nil {
		return err
	}
	all, err := storage.TraceIDsOf(ctx, b.Spans)
	if err != nil {
		return err
	}
	var traces []uint32
	for at := range all.IDs {
		if from, to := int(all.First[at]), int(all.First[at+1]); counted.CountRange(from, to) < to-from {
			traces = append(traces, uint32(at))
		}
	}
	ctx = storage.WithFields(ctx, rollupFields)
	few, places, err := storage.ExcerptOf(ctx, b.Spans, traces, rollupFields)
	if err != nil {
		return err
	}
	inFew, err := storage.TraceIDsOf(ctx, few)
	var columns [6]storage.Column
	for n := 0; n < len(columns) && err == nil; n++ {
		columns[n], err = few.Column(ctx, rollupFields[n])
	}
	if err != nil {
		return err
	}
	for k, at := range traces {
		for row := all.First[at]; row < all.First[at+1]; row++ {
			if !counted.Has(int(row)) {
				h.addRow(&columns, int(inFew.First[places[k]]+row-all.First[at]))
			}
		}
	}
	return ctx.Err()
}

func (h *hiddenRows) addRow(columns *[6]storage.Column, row int) {
	service := valueAt(columns[0], row)
	start, duration := uint64(columns[4].Ints()[row]), uint64(columns[5].Ints()[row])
	op := operation{service.Text, valueAt(columns[1], row).Text, int32(valueAt(columns[2], row).Num), int32(valueAt(columns[3], row).Num),
		service.Type == storage.Text, start%60e9 == 0, duration == 0}
	buckets := h.of[op]
	if buckets == nil {
		op.service, op.name = strings.Clone(op.service), strings.Clone(op.name) // or they would keep a page in memory
		buckets = map[bucket]bucketCount{}
		h.of[op], h.bytes = buckets, h.bytes+int64(300+len(op.service)+len(op.name))
	}
	at := bucket{uint32(rollups.OfNanos(start)), uint8(bits.Len64(max(duration, 1) - 1))}
	was := buckets[at]
	if buckets[at] = (bucketCount{was.spans + 1, was.sum + duration}); was.spans == 0 {
		h.bytes += 40
	}
}

// valueAt returns the value of a row, which is of type None if it has none.
func valueAt(c storage.Column, row int) storage.Value {
	if n := c.Number(row); n >= 0 {
		return c.Value(n)
	}
	return storage.Value{}
}

// subtractFrom returns a rollup without the hidden rows. ok is false if the rollup does not contain
// all of them; the query then scans the block.
func (h *hiddenRows) subtractFrom(list []storage.SpanMinutes) (out []storage.SpanMinutes, ok bool) {
	out, left := slices.Clone(list), 0
	for _, buckets := range h.of {
		left += len(buckets)
	}
	for i := range out {
		s := &out[i]
		op := operation{"", s.Name, s.Kind, s.Status, s.HasService, s.OnMinute, s.NoDuration}
		if s.HasService {
			op.service = s.Service
		}
		if len(h.of[op]) == 0 {
			continue
		}
		s.Minutes = slices.Clone(s.Minutes)
		for at, hidden := range h.of[op] {
			if subtract(s, at, hidden) {
				left--
			}
		}
		s.Minutes = slices.DeleteFunc(s.Minutes, func(m storage.MinuteCount) bool { return m.Spans == 0 })
	}
	return slices.DeleteFunc(out, func(s storage.SpanMinutes) bool { return len(s.Minutes) == 0 }), left == 0
}

// subtract takes hidden spans out of one bucket of an operation, and reports whether they were there.
func subtract(s *storage.SpanMinutes, at bucket, hidden bucketCount) bool {
	n, found := slices.BinarySearchFunc(s.Minutes, at.minute, func(m storage.MinuteCount, minute uint32) int { return int(m.Minute) - int(minute) })
	if !found {
		return false
	}
	m := &s.Minutes[n]
	k := slices.IndexFunc(m.Durations, func(d storage.DurationCount) bool { return d.Exp == at.exp })
	if k < 0 || m.Durations[k].Spans < hidden.spans {
		return false
	}
	m.Durations = slices.Clone(m.Durations)
	m.Durations[k].Spans -= hidden.spans
	if m.Spans, m.Sum = m.Spans-hidden.spans, m.Sum-hidden.sum; s.Status == storage.StatusError {
		m.Errors -= hidden.spans
	}
	return true
}
