package indexer

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
)

// peerTable counts the spans whose peer has no span in the block. See index.PeerStats.
type peerTable struct {
	l *Layout
	peerCounts
	queued, renamed peerCounts // index.MorePeers
	names           peerNames
	ends            linkEndTable // link ends need peer names too

	first uint32 // position of the row group
	// For each row of the row group: whether it called another span, and whether another span called it.
	calls, called []bool
	// open holds, by position, the spans of the current split trace that may still get a child in a later
	// row group.
	open map[uint32]peerSpan

	// Scratch of add: the rows whose peer names are needed, and the consumers that have a caller.
	named     []bool
	rows      []uint32
	consumers []uint32
}

// peerCounts accumulates a list of index.PeerStats.
type peerCounts struct {
	counts  rollupTable
	number  map[peerKey]uint32
	keys    []peerKey // by number
	partial bool      // the list is incomplete
}

// peerKey is the key by which peers are counted: an index into Layout.Services, a span kind and the peer
// names.
type peerKey struct {
	service uint32
	kind    int32
	names   nameNumbers
}

// peerSpan is a span that is counted unless it turns out to call another span.
type peerSpan struct {
	key      peerKey
	number   uint32 // of the key in SectionPeers
	start    uint64
	duration int64
	failed   bool
}

func newPeerTable(l *Layout) peerTable {
	return peerTable{l: l, open: map[uint32]peerSpan{}, names: newPeerNames(l)}
}

func (t *peerTable) begin(g *RowGroup) {
	t.first = uint32(g.First)
	t.calls, t.called = slices.Grow(t.calls[:0], len(g.Rows))[:len(g.Rows)], slices.Grow(t.called[:0], len(g.Rows))[:len(g.Rows)]
	clear(t.calls)
	clear(t.called)
}

func (t *peerTable) call(parent, child uint32) {
	t.called[child-t.first] = true
	if parent >= t.first {
		t.calls[parent-t.first] = true
	} else {
		delete(t.open, parent)
	}
}

// endTrace counts the spans that are still open at the end of a split trace.
func (t *peerTable) endTrace() {
	for _, s := range t.open {
		t.count(s)
	}
	clear(t.open)
}

func (t *peerTable) count(s peerSpan) {
	t.counts.add(s.number, s.start, durationBucket(s.duration), s.failed, s.duration)
	if names := &s.key.names; names[index.PeerService] == 0 && names[newerService] != 0 {
		names[index.PeerService], names[newerService] = names[newerService], 0
		t.renamed.add(&s)
	}
}

// spanOf returns the peerSpan of a row, with the given kind and names.
func (t *peerTable) spanOf(r *columns.Row, kind int32, names nameNumbers) peerSpan {
	return peerSpan{key: peerKey{t.l.OpService[r.Op], kind, names}, start: r.Start, duration: r.Duration(), failed: r.Status == storage.StatusError}
}

// add counts the spans of a row group.
func (t *peerTable) add(g *RowGroup) error {
	listed := t.ends.find(t.l, g)
	t.findRows(g)
	if err := t.names.read(g, t.rows); err != nil {
		return err
	}
	if listed {
		t.addLinkEnds()
	} else {
		t.ends.out.AddUnlisted()
	}
	mayContinue := t.pathToLast(g)
	for k, i := range t.rows {
		if !t.isUnpaired(g, int(i)) {
			continue
		}
		kind := t.l.OpKind[g.Rows[i].Op]
		s := t.spanOf(&g.Rows[i], kind, t.names.byRow[k])
		if s.number = t.numberOf(s.key); mayContinue[i] && (kind == kindClient || kind == kindProducer) {
			t.open[t.first+i] = s
		} else {
			t.count(s)
		}
	}
	t.addQueued(g)
	return nil
}

// findRows sets rows and consumers.
func (t *peerTable) findRows(g *RowGroup) {
	t.named, t.rows, t.consumers = slices.Grow(t.named[:0], len(g.Rows))[:len(g.Rows)], t.rows[:0], t.consumers[:0]
	for i := range g.Rows {
		t.named[i] = t.isUnpaired(g, i)
		if !t.called[i] || t.l.OpKind[g.Rows[i].Op] != kindConsumer {
			continue
		}
		if g.Parents[i] <= t.first { // the parent is in an earlier row group, whose data is gone
			t.queued.partial = true
			continue
		}
		t.named[i], t.named[g.Parents[i]-1-t.first], t.consumers = true, true, append(t.consumers, uint32(i))
	}
	for i := range t.ends.list {
		if s := &t.ends.list[i]; hasQueue(s.Kind) {
			t.named[s.Row] = true
		}
	}
	for i, named := range t.named {
		if named {
			t.rows = append(t.rows, uint32(i))
		}
	}
}

// isUnpaired reports whether a row lacks a peer span, based on the rows of its trace seen so far.
func (t *peerTable) isUnpaired(g *RowGroup, i int) bool {
	switch r := &g.Rows[i]; t.l.OpKind[r.Op] {
	case kindClient, kindProducer:
		return !t.calls[i]
	case kindConsumer:
		return !t.called[i] && (r.Parent.IsZero() || g.Parents[i] != 0)
	case kindServer:
		return r.Parent.IsZero() && !t.called[i]
	}
	return false
}

// pathToLast returns the last row and its ancestors if its trace continues in the next row group. Only
// these rows can have more children there.
func (t *peerTable) pathToLast(g *RowGroup) map[uint32]bool {
	if !g.Traces[len(g.Traces)-1].Cut {
		return nil
	}
	path := map[uint32]bool{}
	for i := uint32(len(g.Rows) - 1); ; {
		path[i] = true
		p := g.Parents[i]
		if p <= t.first {
			return path
		}
		i = p - 1 - t.first
	}
}

// maxPeers limits the number of distinct peers in a block. Beyond it, a new peer loses its address, and if
// it is still new, all names except PeerSystem.
const maxPeers = 1 << 14

func (t *peerTable) numberOf(k peerKey) uint32 {
	k.names[newerService] = 0
	if n, ok := t.number[k]; ok {
		return n
	}
	if len(t.keys) >= maxPeers {
		if k.names[index.PeerAddress] != 0 {
			k.names[index.PeerAddress] = 0
			return t.numberOf(k)
		}
		if k.names != (nameNumbers{index.PeerSystem: k.names[index.PeerSystem]}) {
			k.names = nameNumbers{index.PeerSystem: k.names[index.PeerSystem]}
			return t.numberOf(k)
		}
	}
	return t.newKey(k)
}

func (t *peerCounts) newKey(k peerKey) uint32 {
	if t.number == nil {
		t.number = map[peerKey]uint32{}
	}
	n := uint32(len(t.keys))
	t.number[k] = n
	t.keys = append(t.keys, k)
	return n
}

// encode encodes the list in the format of SectionPeers. It returns nil if the list is incomplete.
func (t *peerCounts) encode(names *peerNames) []byte {
	if t.partial {
		return nil
	}
	var out index.PeerEncoder
	text := names.text
	t.counts.each(func(a, b uint32) int { // services are numbered by name
		x, y := &t.keys[a], &t.keys[b]
		c := cmp.Or(cmp.Compare(x.service, y.service), cmp.Compare(x.kind, y.kind))
		for k := 0; k < len(x.names) && c == 0; k++ {
			c = cmp.Compare(text(x.names[k]), text(y.names[k]))
		}
		return c
	}, func(n uint32, minutes []index.MinuteStats) {
		k := &t.keys[n]
		var texts [index.PeerNames]string
		for i := range texts {
			texts[i] = text(k.names[i])
		}
		out.Add(names.l.Services[k.service], k.kind, &texts, minutes)
	})
	return out.Finish()
}
