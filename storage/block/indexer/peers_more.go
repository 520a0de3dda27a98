package indexer

import (
	"cmp"

	"github.com/clewtrace/clew/storage/block/index"
)

// addQueued counts the calls to the consumers of a row group for index.MorePeers.Queued. Their peer names
// must have been read.
func (t *peerTable) addQueued(g *RowGroup) {
	if t.queued.partial {
		return
	}
	sent := map[[2]uint32]bool{} // by row and queue
	for _, row := range t.consumers {
		sender, queue := g.Parents[row]-1-t.first, uint32(0)
		if t.l.OpKind[g.Rows[sender].Op] == kindProducer {
			queue = t.queueOf(sender)
		}
		if queue = cmp.Or(queue, t.queueOf(row)); queue == 0 { // neither end names a queue
			t.queued.partial = true
			return
		}
		names := nameNumbers{index.PeerDestination: queue}
		s := t.spanOf(&g.Rows[row], kindConsumer, names)
		t.queued.add(&s)
		if message := [2]uint32{sender, queue}; !sent[message] {
			sent[message], s = true, t.spanOf(&g.Rows[sender], kindProducer, names)
			t.queued.add(&s)
		}
	}
}

// add counts a span under its key. With more than maxPeers keys the list becomes incomplete.
func (t *peerCounts) add(s *peerSpan) {
	n, ok := t.number[s.key]
	if t.partial = t.partial || !ok && len(t.keys) >= maxPeers; t.partial {
		return
	}
	if !ok {
		n = t.newKey(s.key)
	}
	t.counts.add(n, s.start, durationBucket(s.duration), s.failed, s.duration)
}

// finishMore encodes SectionMorePeers.
func (t *peerTable) finishMore() []byte {
	var e index.Encoder
	index.AppendMorePeers(&e, t.queued.encode(&t.names), t.renamed.encode(&t.names))
	return e.B
}
