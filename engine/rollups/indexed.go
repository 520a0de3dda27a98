package rollups

import "github.com/clewtrace/clew/storage"

// AddOperations adds the operation rollups from a block's index. usual may be nil.
func (t *Table) AddOperations(list []storage.SpanMinutes, usual *UsualAttributes) {
	for i := range list {
		s := &list[i]
		t.addCounts(Key{Service: s.Service, Name: s.Name, Kind: s.Kind, Status: s.Status, Attributes: usual.forService(s.Service)}, s.Minutes, func(p *Point, m *storage.MinuteCount) {
			p.Calls += uint64(m.Spans)
			t.addDurations(&p.Durations, m)
		})
	}
}

// AddCalls adds the edge rollups from a block's index. It skips calls to CONSUMER spans whose queues the
// index does not know, and reports whether there were any. CountConsumers counts those.
func (t *Table) AddCalls(calls *storage.Calls) (consumers bool) {
	for i := range calls.Edges {
		e := &calls.Edges[i]
		if e.Kind == kindConsumer {
			consumers = true
			continue
		}
		k := Key{Client: Node{Name: e.Client}, Server: Node{Name: e.Server}}
		t.addCounts(k, e.Minutes, func(p *Point, m *storage.MinuteCount) {
			p.Calls += uint64(m.Spans)
			t.addDurations(&p.Durations, m)
		})
		t.addCounts(k, e.Callers, func(p *Point, m *storage.MinuteCount) { t.addDurations(&p.ClientDurations, m) })
	}
	for i := range calls.Peers {
		peer := &calls.Peers[i]
		if k, ok := peerEdge(peer.Service, peer.Kind, func(name int) string { return peer.Names[name] }); ok {
			t.addCounts(k, peer.Minutes, func(p *Point, m *storage.MinuteCount) {
				p.Calls += uint64(m.Spans)
				t.addDurations(&p.Durations, m)
				t.addDurations(&p.ClientDurations, m)
			})
		}
	}
	return consumers
}

// addCounts adds the errors of each minute, and calls add for the other numbers.
func (t *Table) addCounts(k Key, list []storage.MinuteCount, add func(*Point, *storage.MinuteCount)) {
	r := t.row(k)
	for i := 0; r != nil && i < len(list); i++ {
		if p := r.point(Minute(list[i].Minute)); p != nil {
			p.Errors += uint64(list[i].Errors)
			add(p, &list[i])
		}
	}
}

func (t *Table) addDurations(to *Histogram, m *storage.MinuteCount) {
	if !t.view.Durations || len(m.Durations) == 0 {
		return
	}
	to.widen(m.Durations[0].Exp, m.Durations[len(m.Durations)-1].Exp)
	for _, d := range m.Durations {
		*to.bucket(d.Exp) += uint64(d.Spans)
	}
	to.addSum(0, m.Sum)
}
