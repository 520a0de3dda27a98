package engine

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Spansets returns the spansets of some traces of a batch, which are given as ascending indexes. Each
// spanset has at most most spans, or all of them if most is 0. A span carries the fields that the query
// names, in the query's order, except those that every answer has anyway. The result does not refer to the
// batch's memory.
func (p *Program) Spansets(ctx context.Context, b storage.Batch, traces []uint32, most int) ([][]traceql.Spanset, error) {
	if sets, done, err := p.pushDownSpansets(ctx, b, traces, most); done {
		return sets, err
	}
	r, err := scan.Begin(storage.WithFields(ctx, p.shows), b)
	if err != nil {
		return nil, err
	}
	defer r.End()
	if err := r.FindTraces(); err != nil {
		return nil, err
	}
	r.OnlyTraces(traces)
	only := storage.NewBitmap(len(r.Traces.IDs))
	for _, t := range traces {
		only.Set(int(t))
	}
	inTime, err := r.InTime(only, p.within)
	if err != nil {
		return nil, err
	}
	all, err := p.withRelatives(r, inTime)
	if err != nil {
		return nil, err
	}
	s := spansets{rows: all, attributes: true, ordered: true}
	if err := p.stages.run(r, &s); err != nil {
		return nil, err
	}
	if err := s.toList(r); err != nil {
		return nil, err
	}
	s.keep(func(x *spanset) bool { x.retain(inTime); return len(x.rows) > 0 })
	w, err := newSpanWriter(r, p.fields, s.order)
	if err != nil {
		return nil, err
	}
	if w.found, err = p.matchedFields(r, s.list); err != nil {
		return nil, err
	}
	out := make([][]traceql.Spanset, len(traces))
	at := 0
	for i := range s.list {
		for int(traces[at]) != s.list[i].trace {
			at++
		}
		set, err := w.spanset(&s.list[i], most)
		if err != nil {
			return nil, err
		}
		out[at] = append(out[at], set)
	}
	return out, nil
}

// spanWriter builds the spans of an answer.
type spanWriter struct {
	r               *scan.Scan
	order           order
	start, duration func(row int) int64
	ids             storage.Column
	name            scan.Reader
	names           []string
	fields          []scan.Reader
	perEvent        []bool                      // for each field, whether it belongs to events or links
	found           map[int][]traceql.Attribute // see matchedFields
	texts           map[string]string           // interned copies of strings
	attributes      []traceql.Attribute         // collects those of one span, so that they are allocated once
}

func newSpanWriter(r *scan.Scan, fields []traceql.Field, order order) (*spanWriter, error) {
	w := &spanWriter{r: r, order: order, texts: map[string]string{}}
	var err error
	if w.start, err = r.Time(storage.OfStart); err != nil {
		return nil, err
	}
	if w.duration, err = r.Time(storage.OfDuration); err != nil {
		return nil, err
	}
	if w.ids, err = r.Column(storage.Field{Of: storage.OfSpanID}); err != nil {
		return nil, err
	}
	if w.name, err = r.Reader(traceql.Field{Intrinsic: traceql.SpanName}); err != nil {
		return nil, err
	}
	for _, f := range fields {
		read, err := r.Reader(f)
		if err != nil {
			return nil, err
		}
		if isAbsent(r, &f) {
			continue
		}
		w.names, w.fields, w.perEvent = append(w.names, nameOf(&f)), append(w.fields, read), append(w.perEvent, scan.IsPerEvent(&f))
	}
	return w, nil
}

// isAbsent reports whether no span has an attribute whose columns have been read. Analyses select each fact by all of
// its names, so this holds for most of their fields.
func isAbsent(r *scan.Scan, f *traceql.Field) bool {
	from := scan.ColumnsOf(f)
	return f.Intrinsic == traceql.NotIntrinsic && from != nil && !slices.ContainsFunc(from.Fields, func(stored storage.Field) bool {
		c, err := r.Column(stored)
		return err != nil || c.Values() > 0 || c.Ints() != nil
	})
}

func (w *spanWriter) spanset(s *spanset, most int) (traceql.Spanset, error) {
	out := traceql.Spanset{Matched: len(s.rows), Attributes: w.ownAll(slices.Clone(s.attributes))}
	rows, err := w.first(s.rows, most)
	out.Spans = make([]traceql.SpanMatch, len(rows))
	for i, row := range rows {
		out.Spans[i] = w.span(int(row))
	}
	return out, err
}

// maxInserted is the largest number of spans that are selected by insertion instead of a full sort.
const maxInserted = 100

// first returns the first most rows by rank, start time and ID, or all rows if most is 0. It may reorder
// rows.
func (w *spanWriter) first(rows []uint32, most int) ([]uint32, error) {
	if most == 0 || most >= len(rows) || most > maxInserted {
		err := error(nil)
		slices.SortStableFunc(rows, func(a, b uint32) int {
			if err == nil {
				err = w.r.Check.Step(1)
			}
			if err != nil {
				return 0 // ends the sort quickly
			}
			return w.compare(a, b)
		})
		if most == 0 || most > len(rows) {
			most = len(rows)
		}
		return rows[:most], err
	}
	first := make([]uint32, 0, most+1)
	for _, row := range rows {
		if len(first) == most && w.compare(row, first[most-1]) >= 0 {
			continue
		}
		at := len(first)
		for at > 0 && w.compare(row, first[at-1]) < 0 {
			at--
		}
		first = slices.Insert(first, at, row)[:min(most, len(first)+1)]
	}
	return first, w.r.Check.Step(len(rows))
}

func (w *spanWriter) compare(a, b uint32) int {
	if c := cmp.Compare(w.order.at(int(a)), w.order.at(int(b))); c != 0 {
		return c
	}
	if c := cmp.Compare(uint64(w.start(int(a))), uint64(w.start(int(b)))); c != 0 {
		return c
	}
	return cmp.Compare(scan.SpanIDAt(w.ids, int(a)), scan.SpanIDAt(w.ids, int(b)))
}

func (w *spanWriter) span(row int) traceql.SpanMatch {
	start := uint64(w.start(row))
	s := traceql.SpanMatch{Name: w.own(w.name(row).S), Start: start, End: start + uint64(w.duration(row))}
	copy(s.ID[:], scan.SpanIDAt(w.ids, row))
	s.Attributes = w.attributes[:0]
	for i, read := range w.fields {
		switch v := datum.Expressible(read(row)); {
		case v.Type == traceql.Nil:
		case w.perEvent[i]: // one attribute per event, because clients such as Grafana cannot show lists
			for _, e := range v.A {
				if e.Type != traceql.Nil {
					s.Attributes = append(s.Attributes, traceql.Attribute{Name: w.names[i], Value: e})
				}
			}
		default:
			s.Attributes = append(s.Attributes, traceql.Attribute{Name: w.names[i], Value: v})
		}
	}
	w.attributes = append(s.Attributes, w.found[row]...)
	s.Attributes = w.ownAll(append([]traceql.Attribute(nil), w.attributes...))
	return s
}

// own returns an interned copy of a string. Without the copy, an answer would keep whole columns in
// memory.
func (w *spanWriter) own(text string) string {
	own, ok := w.texts[text]
	if !ok {
		own = strings.Clone(text)
		w.texts[own] = own
	}
	return own
}

func (w *spanWriter) ownAll(list []traceql.Attribute) []traceql.Attribute {
	for i := range list {
		if v := &list[i].Value; v.A != nil {
			*v = datum.Clone(*v)
		} else if v.S != "" {
			v.S = w.own(v.S)
		}
	}
	return list
}

// nameOf returns the name of a field in answers. The span's own attributes are named without their scope.
func nameOf(f *traceql.Field) string {
	if f.Intrinsic == traceql.NotIntrinsic && !scan.DependsOnTrace(*f) {
		return f.Name
	}
	return f.String()
}

// isAlwaysInAnswer reports whether every span or trace of an answer has the field anyway.
func isAlwaysInAnswer(f *traceql.Field) bool { return !f.Parent && f.Intrinsic.Info().InAnswers }

// fieldsOf returns the distinct fields that the spans of an answer carry as attributes, in the order in
// which the pipeline names them.
func fieldsOf(p *traceql.Pipeline) (out []traceql.Field) {
	eachField(p, func(f *traceql.Field) {
		if !isAlwaysInAnswer(f) && !slices.Contains(out, *f) {
			out = append(out, *f)
		}
	})
	return out
}
