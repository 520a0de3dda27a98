package columns

import (
	"context"

	"github.com/clewtrace/clew/storage"
)

var _ storage.LinkEndLister = (*batch)(nil)

// Kinds of spans, as OTLP numbers them.
const kindProducer, kindConsumer = 4, 5

// LinkEnds implements storage.LinkEndLister. The list is computed once per query.
func (b *batch) LinkEnds(context.Context) ([]storage.LinkEnd, bool, error) {
	b.findEnds.Do(func() { b.ends = b.linkEnds() })
	return b.ends, b.ends != nil, nil
}

// linkEnds returns nil if there are more than storage.MaxLinkEnds.
func (b *batch) linkEnds() []storage.LinkEnd {
	var places, rows []uint32
	for i, op := range b.r.ops {
		if b.r.flags[i]&hasLinks != 0 || b.s.ops[op].Kind == kindProducer {
			places, rows = append(places, uint32(i)), append(rows, b.r.rows[i])
		}
	}
	if len(rows) > storage.MaxLinkEnds(len(b.r.rows)) {
		return nil
	}
	b.s.Prefetch(rows)
	list, queues := make([]storage.LinkEnd, len(rows)), b.queuePlaces()
	for k, i := range places {
		row, op, flags := b.s.Row(rows[k]), &b.s.ops[b.r.ops[i]], b.r.flags[i]
		e := &list[k]
		*e = storage.LinkEnd{Row: i, Kind: op.Kind, Failed: row.Status == storage.StatusError, Start: row.Start, Duration: row.Duration(), Service: op.Service}
		if op.Kind == kindProducer || op.Kind == kindConsumer {
			e.Queue = b.firstText(row, queues)
		}
		if op.Kind == kindProducer && flags&sharedIDs == 0 {
			e.ID = row.SpanID
		}
		if flags&hasLinks != 0 {
			e.Parent = row.Parent
		}
	}
	return list
}

// queuePlaces returns the places of the attributes that can name a queue, in order of preference.
func (b *batch) queuePlaces() (out [][]place) {
	for _, name := range storage.QueueNames {
		for _, key := range storage.PeerAttributes[name] {
			if places := b.s.places(key); places != nil {
				out = append(out, places)
			}
		}
	}
	return out
}

// firstText returns the first non-empty string that a row has in the given attributes.
func (b *batch) firstText(row *Row, attributes [][]place) string {
	for _, places := range attributes {
		p := places[row.Shape]
		if p.slot == 0 {
			continue
		}
		a := b.s.attrs[p.attr]
		if bits, val := a.value(b.s.SlotsOf(row), int(p.slot-1)); len(val) > 0 {
			if v := ValueOf(a.Type, bits, val); v.Type == storage.Text && v.Text != "" {
				return v.Text
			}
		}
	}
	return ""
}
