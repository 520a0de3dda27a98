package callsample

import (
	"context"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/grow"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
)

var (
	serviceField, kindField = storage.Field{Of: storage.OfService}, storage.Field{Of: storage.OfKind}
	namespaceField          = storage.Field{Of: storage.OfResource, Key: semconv.ServiceNamespace}
	spanIDField             = storage.Field{Of: storage.OfSpanID}
)

// Fields returns the fields that Read is likely to read.
func Fields(rules *derived.Rules) []storage.Field {
	return slices.Concat(rollups.CallFields(rules), detailFields(), []storage.Field{{Of: storage.OfTree}})
}

func detailFields() []storage.Field {
	list := slices.Concat(derived.OperationFields(), []storage.Field{serviceField, kindField, namespaceField, spanIDField})
	for _, key := range semconv.DBQuery {
		list = append(list, storage.Field{Of: storage.OfSpan, Key: key})
	}
	return list
}

// candidate is a call whose texts are still to be read.
type candidate struct {
	*Call
	trace      int // an index in candidates.traces
	row, entry int // in the batch of details; entry is -1 if there is none
	in         *stratum
	hash       uint64
}

type candidates struct {
	list   []candidate
	traces []uint32 // their indexes in the batch
}

// Read adds the calls among some rows of a batch. A nil set has all rows.
func (s *Sampler) Read(ctx context.Context, b storage.Batch, rows storage.Bitmap) error {
	found, err := s.count(ctx, b, rows)
	if err != nil || len(found.list) == 0 {
		return err
	}
	few, places, err := storage.ExcerptOf(ctx, b, found.traces, detailFields())
	if err != nil {
		return err
	}
	d := &details{ctx: storage.WithRowByRow(ctx), batch: few}
	if err := d.fill(found.list, places); err != nil {
		return err
	}
	for i := range found.list {
		c := &found.list[i]
		s.keep(c.in, c.hash, c.Call)
	}
	s.trim()
	return nil
}

// count adds calls to the sums of their strata, and returns those that may be kept.
func (s *Sampler) count(ctx context.Context, b storage.Batch, rows storage.Bitmap) (found candidates, err error) {
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return found, err
	}
	strata, at := map[[4]int32]*stratum{}, uint32(0)
	err = rollups.EachStoreCall(ctx, b, func(o *rollups.StoreCall) {
		if rows != nil && !rows.Has(o.Row) || s.req != nil && !s.req.Selects(o.To, o.Environment, o.Start) {
			return
		}
		for traces.First[at+1] <= uint32(o.Row) {
			at++
		}
		ordinal, index := traces.OrdinalOf(at), uint32(o.Row)-traces.First[at]
		call := func() *Call {
			return &Call{Trace: traces.IDs[at], Start: o.Start, Duration: uint64(o.Duration), Failed: o.Failed, OneIn: 1, Weight: o.Weight,
				to: o.To, environment: o.Environment, ordinal: ordinal, index: index}
		}
		key := [...]int32{o.Numbers[0], o.Numbers[1], o.Numbers[2], int32(magnitude(uint64(o.Duration)))}
		if o.Failed {
			key[3] = ^key[3]
		}
		in := strata[key]
		if in == nil {
			in = s.stratum(call().key())
			strata[key] = in
		}
		in.oneIn, in.weight = in.oneIn+1, in.weight+o.Weight
		hash := s.hashOf(o.Start, ordinal, index)
		if hash > in.maxHash {
			return
		}
		if len(found.traces) == 0 || found.traces[len(found.traces)-1] != at {
			found.traces = append(found.traces, at)
		}
		c := call()
		c.to = in.key.to
		c.environment = in.key.environment
		found.list = append(grow.Doubling(found.list, 1), candidate{Call: c, trace: len(found.traces) - 1, in: in, hash: hash})
	})
	return found, err
}

// details reads the columns of a batch on demand. After an error, which is kept in err, all values are empty.
type details struct {
	ctx   context.Context
	batch storage.Batch
	err   error
}

// fill sets the other fields of some calls. places has the indexes of their traces in the batch.
func (d *details) fill(list []candidate, places []uint32) error {
	traces, err := storage.TraceIDsOf(d.ctx, d.batch)
	if err != nil {
		return err
	}
	tree, err := d.batch.Tree(d.ctx)
	if err != nil {
		return err
	}
	kinds := d.column(kindField)
	services := &textColumn{Column: d.column(serviceField)}
	named := storage.NewBitmap(d.batch.Rows())
	for i := range list {
		c := &list[i]
		c.row = int(traces.First[places[c.trace]] + c.index)
		c.entry = entryOf(c.row, tree.Parent, kinds, services)
		named.Set(c.row)
		named.Set(max(c.entry, 0))
	}
	operations, err := derived.OperationsOf(d.ctx, d.batch, named)
	if err != nil {
		return err
	}
	spanIDs := d.column(spanIDField)
	namespaces := &textColumn{Column: d.column(namespaceField)}
	names := &textColumn{Column: operations}
	for _, c := range list {
		copy(c.Span[:], storage.ValueAt(spanIDs, c.row).Text)
		c.Service = services.at(c.row)
		c.Namespace = namespaces.at(c.row)
		c.Operation = names.at(c.row)
		if c.entry >= 0 && services.at(c.entry) == c.Service && namespaces.at(c.entry) == c.Namespace {
			c.Endpoint = names.at(c.entry)
			c.EndpointKind = int32(storage.ValueAt(kinds, c.entry).Num)
			c.HasEndpoint = true
		}
	}
	for n, keys := range Facts {
		for _, key := range keys {
			d.fillFact(list, n, storage.Field{Of: storage.OfSpan, Key: key})
		}
	}
	return d.err
}

// fillFact gives the calls that still lack a fact the value of a field.
func (d *details) fillFact(list []candidate, fact int, f storage.Field) {
	values, _, known := d.batch.Domain(f)
	lacks := func(c candidate) bool { return c.Facts[fact] == "" }
	if known && len(values) == 0 || !slices.ContainsFunc(list, lacks) {
		return
	}
	texts := textColumn{Column: d.column(f)}
	for _, c := range list {
		// The column comes first, because most rows lack the field and the calls are scattered in memory.
		if text := texts.at(c.row); text != "" && lacks(c) {
			c.Facts[fact] = text
		}
	}
}

// entryOf returns the nearest row above another with which a service begins to work on a request, or -1.
func entryOf(row int, parents []uint32, kinds storage.Column, services *textColumn) int {
	for parents[row] > 0 {
		row -= int(parents[row])
		switch ptrace.SpanKind(storage.ValueAt(kinds, row).Num) {
		case ptrace.SpanKindServer, ptrace.SpanKindConsumer:
			return row
		case ptrace.SpanKindClient, ptrace.SpanKindProducer:
		default:
			if parents[row] == 0 || services.at(row) != services.at(row-int(parents[row])) {
				return row
			}
		}
	}
	return -1
}

// column returns nil after an error.
func (d *details) column(f storage.Field) (c storage.Column) {
	if d.err == nil {
		c, d.err = d.batch.Column(d.ctx, f)
	}
	if d.err != nil {
		return nil
	}
	return c
}

// textColumn copies texts out of a column, which may be nil. Rows share the copy of a recent value.
type textColumn struct {
	storage.Column
	recent [512]struct {
		key  int // 1 + the number of the value
		text string
	}
}

func (t *textColumn) at(row int) string {
	if t.Column == nil {
		return ""
	}
	n := t.Number(row)
	if n < 0 {
		return ""
	}
	e := &t.recent[n%len(t.recent)]
	if e.key != 1+n {
		e.key = 1 + n
		e.text = strings.Clone(naming.StringOf(t.Value(n)))
	}
	return e.text
}
