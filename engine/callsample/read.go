package callsample

import (
	"context"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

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
func Fields(ctx context.Context) []storage.Field {
	list := slices.Concat(rollups.EdgeFields(ctx), derived.OperationFields(ctx), []storage.Field{spanIDField, {Of: storage.OfTree}})
	for _, key := range semconv.DBQuery {
		list = append(list, storage.Field{Of: storage.OfSpan, Key: key})
	}
	return list
}

// candidate is a call whose texts are still to be read.
type candidate struct {
	Call
	row, entry int // entry is -1 if there is none
	in         *stratum
	hash       uint64
}

// Read adds the calls among some rows of a batch. A nil set has all rows.
func (s *Sampler) Read(ctx context.Context, b storage.Batch, rows storage.Bitmap) error {
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	var list []candidate
	at := uint32(0)
	err = rollups.EachStoreCall(ctx, b, func(o *rollups.StoreCall) {
		if rows != nil && !rows.Has(o.Row) || s.req != nil && !s.req.Selects(o.To, o.Environment, o.Start) {
			return
		}
		for traces.First[at+1] <= uint32(o.Row) {
			at++
		}
		c := Call{Trace: traces.IDs[at], Start: o.Start, Duration: uint64(o.Duration), Failed: o.Failed, OneIn: 1, Weight: o.Weight,
			to: o.To, environment: o.Environment, ordinal: traces.OrdinalOf(at), index: uint32(o.Row) - traces.First[at]}
		in, hash, wanted := s.count(&c)
		if wanted {
			list = append(list, candidate{Call: c, row: o.Row, in: in, hash: hash})
		}
	})
	if err != nil || len(list) == 0 {
		return err
	}
	d := &details{ctx: storage.WithRowByRow(ctx), batch: b, columns: map[storage.Field]storage.Column{}}
	if err := d.fill(list); err != nil {
		return err
	}
	for i := range list {
		s.keep(list[i].in, list[i].hash, list[i].Call)
	}
	s.trim()
	return nil
}

// details reads the columns of a batch on demand. After an error, which is kept in err, all values are empty.
type details struct {
	ctx     context.Context
	batch   storage.Batch
	columns map[storage.Field]storage.Column
	err     error
}

// fill sets the other fields of some calls.
func (d *details) fill(list []candidate) error {
	tree, err := d.batch.Tree(d.ctx)
	if err != nil {
		return err
	}
	named := storage.NewBitmap(d.batch.Rows())
	for i := range list {
		c := &list[i]
		c.entry = d.entryOf(c.row, tree.Parent)
		named.Set(c.row)
		named.Set(max(c.entry, 0))
	}
	operations, err := derived.OperationsOf(d.ctx, d.batch, named)
	if err != nil {
		return err
	}
	for i := range list {
		c := &list[i]
		copy(c.Span[:], d.value(spanIDField, c.row).Text)
		c.Service, c.Namespace, c.Operation = d.text(serviceField, c.row), d.text(namespaceField, c.row), valueAt(operations, c.row).Text
		for n, keys := range Facts {
			for k := 0; k < len(keys) && c.Facts[n] == ""; k++ {
				c.Facts[n] = d.text(storage.Field{Of: storage.OfSpan, Key: keys[k]}, c.row)
			}
		}
		if c.entry >= 0 && d.text(serviceField, c.entry) == c.Service && d.text(namespaceField, c.entry) == c.Namespace {
			c.Endpoint, c.EndpointKind, c.HasEndpoint = valueAt(operations, c.entry).Text, int32(d.value(kindField, c.entry).Num), true
		}
	}
	return d.err
}

// entryOf returns the nearest row above another with which a service begins to work on a request, or -1.
func (d *details) entryOf(row int, parents []uint32) int {
	for parents[row] > 0 {
		row -= int(parents[row])
		switch ptrace.SpanKind(d.value(kindField, row).Num) {
		case ptrace.SpanKindServer, ptrace.SpanKindConsumer:
			return row
		case ptrace.SpanKindClient, ptrace.SpanKindProducer:
		default:
			if parents[row] == 0 || d.text(serviceField, row) != d.text(serviceField, row-int(parents[row])) {
				return row
			}
		}
	}
	return -1
}

func (d *details) value(f storage.Field, row int) storage.Value {
	c, read := d.columns[f]
	if !read && d.err == nil {
		c, d.err = d.batch.Column(d.ctx, f)
		d.columns[f] = c
	}
	if d.err != nil {
		return storage.Value{}
	}
	return valueAt(c, row)
}

func (d *details) text(f storage.Field, row int) string { return naming.StringOf(d.value(f, row)) }

func valueAt(c storage.Column, row int) storage.Value {
	n := c.Number(row)
	if n < 0 {
		return storage.Value{}
	}
	return c.Value(n)
}
