package indexer

import (
	"cmp"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// moreStats collects the sections that were added in format 3: operation states, the client side of edges,
// and peers.
type moreStats struct {
	l *Layout

	states      rollupTable
	stateNumber map[stateKey]uint32
	stateKeys   []stateKey // by number
	last        stateKey   // the most recent key; lastNumber is its number
	lastNumber  uint32
	resources   []index.SpanState // by number in the tables, with resourceKnown

	callers rollupTable // by edge
	peers   peerTable

	// By number: the position in SectionOperations and SectionEdges, once these are encoded.
	operationPlace, edgePlace map[uint32]uint32
}

type stateKey struct {
	op    uint32
	state index.SpanState
}

const statusOK = 1 // as OTLP numbers it

// resourceKnown marks the resources whose state was already computed.
const resourceKnown index.SpanState = 1 << 7

func newMoreStats(l *Layout) *moreStats {
	return &moreStats{l: l, stateNumber: map[stateKey]uint32{}, operationPlace: map[uint32]uint32{}, edgePlace: map[uint32]uint32{}, peers: newPeerTable(l)}
}

// state counts a span under its state, unless the state is 0, as it is for most spans.
func (m *moreStats) state(r *columns.Row, bucket uint8, failed bool) {
	var s index.SpanState
	switch {
	case failed:
		s = index.StatusError
	case r.Status == statusOK:
		s = index.StatusOK
	case r.Status != 0:
		s = index.StatusOther
	}
	if n := m.l.Resources[r.Resource]; int(n) < len(m.resources) && m.resources[n] != 0 {
		s |= m.resources[n] &^ resourceKnown
	} else {
		s |= m.resource(n)
	}
	if r.Start%nanosPerMinute == 0 {
		s |= index.OnMinute
	}
	if bucket == 0 && r.Duration() == 0 {
		s |= index.NoDuration
	}
	if s == 0 {
		return
	}
	k := stateKey{r.Op, s}
	if k != m.last || len(m.stateKeys) == 0 {
		n, ok := m.stateNumber[k]
		if !ok {
			n = uint32(len(m.stateKeys))
			m.stateNumber[k] = n
			m.stateKeys = append(m.stateKeys, k)
		}
		m.last, m.lastNumber = k, n
	}
	m.states.add(m.lastNumber, r.Start, bucket, failed, r.Duration())
}

// resource returns the state bits that a resource contributes to its spans.
func (m *moreStats) resource(n uint32) index.SpanState {
	for int(n) >= len(m.resources) {
		m.resources = append(m.resources, 0)
	}
	raw, s := m.l.Tables.Resources[n].Raw, index.SpanState(0)
	if trace.ResourceText(raw, "service.name") == "" {
		s = index.NoServiceName
		trace.EachAttribute(raw, 1, 1, func(key, _ []byte) bool {
			if string(key) == "service.name" {
				s = index.OtherServiceName
			}
			return s == index.NoServiceName
		})
	}
	m.resources[n] = s | resourceKnown
	return s
}

// begin begins a row group.
func (m *moreStats) begin(g *RowGroup) { m.peers.begin(g) }

// call records that one span called another. Both are given by their position in the block.
func (m *moreStats) call(parent, child uint32) { m.peers.call(parent, child) }

// endTrace ends a trace.
func (m *moreStats) endTrace() { m.peers.endTrace() }

// addPeers counts the spans of a row group whose traces have been collected.
func (m *moreStats) addPeers(g *RowGroup) error { return m.peers.add(g) }

func (m *moreStats) finishPeers() []byte { return m.peers.encode(&m.peers.names) }

// finishStates encodes SectionStates. Operations must be encoded before.
func (m *moreStats) finishStates() []byte {
	var out index.StateEncoder
	m.states.each(func(a, b uint32) int {
		x, y := m.stateKeys[a], m.stateKeys[b]
		return cmp.Or(cmp.Compare(m.operationPlace[x.op], m.operationPlace[y.op]), cmp.Compare(x.state, y.state))
	}, func(n uint32, minutes []index.MinuteStats) {
		out.Add(m.operationPlace[m.stateKeys[n].op], m.stateKeys[n].state, minutes)
	})
	return out.Finish()
}

// finishCallers encodes SectionCallers. Edges must be encoded before.
func (m *moreStats) finishCallers() []byte {
	var out index.CallerEncoder
	m.callers.each(func(a, b uint32) int { return cmp.Compare(m.edgePlace[a], m.edgePlace[b]) },
		func(n uint32, minutes []index.MinuteStats) { out.Add(m.edgePlace[n], minutes) })
	return out.Finish()
}
