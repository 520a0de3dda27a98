package engine

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// The minutes of a source count its copies of other sources' spans too, and name no exemplars. Both takes
// few of its spans: the copies, and the traces with the smallest IDs, which come first in a block. Exemplars
// of rare series lie anywhere: see lackingExemplars and WantedExemplars.

// pass says what seriesCounter.count does with spans.
type pass uint8

const (
	counting pass = iota
	showing       // they are counted already, and may be exemplars
	undoing       // they were counted, and are not to be
)

// MostlyByMinutes reports whether ObserveMinutes may take the place of Observe if FindExemplars follows.
func (m *Metrics) MostlyByMinutes() bool { return m.query.countsByMinutes() }

// NeedsFewSpans reports whether the minutes answer, and exemplars are likely to be among the first spans of a
// block. Those of rare operations are not, nor those of the rare durations that a histogram shows.
func (m *Metrics) NeedsFewSpans() bool {
	hasRare := func(p *metricsPipeline) bool {
		return p.Func == traceql.HistogramOverTime || slices.ContainsFunc(p.By, func(f *traceql.Field) bool { return f.Intrinsic == traceql.SpanName })
	}
	return m.ByMinutes() || m.MostlyByMinutes() && !slices.ContainsFunc(m.query.pipelines, hasRare)
}

// Unobserve takes some rows away from what ObserveMinutes has counted.
func (m *Metrics) Unobserve(ctx context.Context, b storage.Batch, t *storage.TraceRows, rows storage.Bitmap) error {
	if !m.query.mayCount(b) {
		return nil
	}
	var places []uint32
	for at := range t.IDs {
		if rows.CountRange(int(t.First[at]), int(t.First[at+1])) > 0 {
			places = append(places, uint32(at))
		}
	}
	few, in, err := storage.ExcerptOf(ctx, b, places, m.query.reads)
	if err != nil {
		return err
	}
	there, err := storage.TraceIDsOf(ctx, few)
	if err != nil {
		return err
	}
	others := storage.NewBitmap(few.Rows())
	others.SetRange(0, few.Rows())
	for k, at := range places {
		for row := t.First[at]; row < t.First[at+1]; row++ {
			if n := there.First[in[k]] + row - t.First[at]; rows.Has(int(row)) {
				others[n>>6] &^= 1 << (n & 63)
			}
		}
	}
	return m.observeAs(ctx, undoing, few, others)
}

// LacksExemplars reports whether some point of a series has spans and no exemplar. Once it is false of a
// Metrics of OfSource, traces with larger IDs than those of FindExemplars change nothing.
func (m *Metrics) LacksExemplars() bool {
	for _, c := range m.counts {
		t := c.(*seriesCounter)
		for series := range t.series {
			for range t.lackingPoints(series) {
				return true
			}
		}
	}
	return false
}

// FindExemplars is ObserveWithout of spans that ObserveMinutes has counted. Batches must come in the order of
// their traces: series that have all their exemplars are passed over.
func (m *Metrics) FindExemplars(ctx context.Context, b storage.Batch, without storage.Bitmap) error {
	if !m.query.mayCount(b) {
		return nil
	}
	return m.observeAs(ctx, showing, b, without)
}

func (m *Metrics) observeAs(ctx context.Context, p pass, b storage.Batch, without storage.Bitmap) error {
	set := func(p pass) {
		for _, c := range m.counts {
			c.(*seriesCounter).pass = p
		}
	}
	set(p)
	defer set(counting)
	return m.observeHere(ctx, b, nil, without)
}

// subtract undoes add, of a function that minutes answer.
func (t *seriesCounter) subtract(n int) {
	for i, s := range t.chunk.series[:n] {
		if spans := &t.spans[int(s)*t.points+int(t.chunk.points[i])]; *spans > 0 {
			*spans--
		}
	}
}
