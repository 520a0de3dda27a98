package indexer

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
)

// linkEndTable lists the spans that have links and the producer spans. See storage.LinkEnd.
type linkEndTable struct {
	out  index.LinkEndEncoder
	list []storage.LinkEnd // of the current row group; empty if there are too many
	// Scratch of dropSharedIDs: the sorted IDs, and the number of spans with each ID.
	ids   []uint64
	spans []uint32
}

// find lists the link ends of a row group, without their queues. It returns false if there are too many.
func (t *linkEndTable) find(l *Layout, g *RowGroup) bool {
	t.list = t.list[:0]
	linking, most := g.Links.Rows, storage.MaxLinkEnds(len(g.Rows))
	first := 0
	for _, part := range g.Traces {
		rows, from := g.Rows[first:first+part.Rows], len(t.list)
		for i := range rows {
			r, row := &rows[i], uint32(first+i)
			kind, links := l.OpKind[r.Op], len(linking) > 0 && linking[0] == row
			if kind != kindProducer && !links {
				continue
			}
			if len(t.list) == most {
				t.list = t.list[:0]
				return false
			}
			s := storage.LinkEnd{Row: row, Kind: kind, Failed: r.Status == storage.StatusError, Start: r.Start, Duration: r.Duration(), Service: l.Services[l.OpService[r.Op]]}
			if kind == kindProducer {
				s.ID = r.SpanID
			}
			if links {
				s.Parent, linking = r.Parent, linking[1:]
			}
			t.list = append(t.list, s)
		}
		if len(t.list) > from {
			t.dropSharedIDs(t.list[from:], rows)
		}
		first += part.Rows
	}
	return true
}

// dropSharedIDs clears the ID of each link end whose span ID occurs more than once in rows, the rows of
// its trace.
func (t *linkEndTable) dropSharedIDs(list []storage.LinkEnd, rows []columns.Row) {
	number := func(id [8]byte) uint64 { return binary.LittleEndian.Uint64(id[:]) }
	t.ids = t.ids[:0]
	for i := range list {
		t.ids = append(t.ids, number(list[i].ID))
	}
	slices.Sort(t.ids)
	t.spans = append(t.spans[:0], make([]uint32, len(t.ids))...)
	for i := range rows {
		if k, found := slices.BinarySearch(t.ids, number(rows[i].SpanID)); found {
			t.spans[k]++
		}
	}
	for i := range list {
		if k, _ := slices.BinarySearch(t.ids, number(list[i].ID)); t.spans[k] > 1 {
			clear(list[i].ID[:])
		}
	}
}

// hasQueue reports whether spans of a kind name a queue.
func hasQueue(kind int32) bool { return kind == kindProducer || kind == kindConsumer }

// addLinkEnds encodes the list that find built. The peer names of its rows must have been read.
func (t *peerTable) addLinkEnds() {
	for i := range t.ends.list {
		if s := &t.ends.list[i]; hasQueue(s.Kind) {
			s.Queue = t.names.text(t.queueOf(s.Row))
		}
	}
	t.ends.out.Add(t.ends.list)
}

// queueOf returns the name number of a row's queue, or 0 if it has none. The row's peer names must have
// been read.
func (t *peerTable) queueOf(row uint32) uint32 {
	k, _ := slices.BinarySearch(t.rows, row)
	n := &t.names.byRow[k]
	return cmp.Or(n[index.PeerDestination], n[index.PeerService], n[newerService], n[index.PeerSystem], n[index.PeerAddress])
}
