package index

// StateEncoder builds SectionStates from entries sorted by (operation, state).
//
//	count | per entry: operation as a difference from the one before, state, minutes
type StateEncoder struct {
	n, last uint32
	list    Encoder
}

// Add adds an entry.
func (e *StateEncoder) Add(operation uint32, state SpanState, minutes []MinuteStats) {
	e.list.Uvarint(uint64(operation - e.last))
	e.list.byte(byte(state))
	e.list.minutes(minutes)
	e.n, e.last = e.n+1, operation
}

// Finish returns the section.
func (e *StateEncoder) Finish() []byte { return withCount(e.n, &e.list) }

func withCount(n uint32, list *Encoder) []byte {
	var out Encoder
	out.Uvarint(uint64(n))
	out.Raw(list.B)
	return out.B
}

func parseStates(p *Parser, operations int) []StateStats {
	out := make([]StateStats, p.Count(6))
	var arena []Bucket
	at := uint64(0)
	for i := range out {
		s := &out[i]
		d := p.Uvarint()
		at += d
		s.Operation, s.State = uint32(at), SpanState(p.byte())
		if at >= uint64(operations) || s.State == 0 || s.State > anyState || i > 0 && d == 0 && s.State <= out[i-1].State {
			p.Fail()
			return nil
		}
		if s.Minutes = p.minutes(&arena); p.bad {
			return nil
		}
	}
	return out
}

// CallerEncoder builds SectionCallers from entries sorted by edge.
//
//	count | per entry: edge as a difference from the one before, minutes
type CallerEncoder struct {
	n, last uint32
	list    Encoder
}

// Add adds an entry.
func (e *CallerEncoder) Add(edge uint32, minutes []MinuteStats) {
	e.list.Uvarint(uint64(edge - e.last))
	e.list.minutes(minutes)
	e.n, e.last = e.n+1, edge
}

// Finish returns the section.
func (e *CallerEncoder) Finish() []byte { return withCount(e.n, &e.list) }

func parseCallers(p *Parser, edges int) []CallerStats {
	out := make([]CallerStats, p.Count(5))
	var arena []Bucket
	at := uint64(0)
	for i := range out {
		d := p.Uvarint()
		if at += d; at >= uint64(edges) || i > 0 && d == 0 {
			p.Fail()
			return nil
		}
		out[i].Edge = uint32(at)
		if out[i].Minutes = p.minutes(&arena); p.bad {
			return nil
		}
	}
	return out
}

// PeerEncoder builds SectionPeers from entries sorted by (service, kind, names).
//
//	strings: count, per string its bytes | count | per entry: service, kind, a bit for each name
//	that there is, these names, minutes
type PeerEncoder struct {
	n     int
	list  Encoder
	texts stringTable
}

// Add adds an entry.
func (e *PeerEncoder) Add(service string, kind int32, names *[PeerNames]string, minutes []MinuteStats) {
	e.n++
	e.list.Uvarint(e.texts.number(service))
	e.list.varint(int64(kind))
	present := byte(0)
	for k, name := range names {
		if name != "" {
			present |= 1 << k
		}
	}
	e.list.byte(present)
	for _, name := range names {
		if name != "" {
			e.list.Uvarint(e.texts.number(name))
		}
	}
	e.list.minutes(minutes)
}

// Finish returns the section.
func (e *PeerEncoder) Finish() []byte { return e.texts.before(e.n, &e.list) }

func parsePeers(p *Parser) []PeerStats {
	texts := parseStrings(p)
	out := make([]PeerStats, p.Count(7))
	var arena []Bucket
	text := func() string {
		n := p.Uvarint()
		if n >= uint64(len(texts)) {
			p.Fail()
			return ""
		}
		return texts[n]
	}
	for i := range out {
		s := &out[i]
		s.Service, s.Kind = text(), p.int32v()
		present := p.byte()
		for k := range s.Names {
			if present>>k&1 != 0 {
				s.Names[k] = text()
			}
		}
		if present>>PeerNames != 0 {
			p.Fail()
		}
		if s.Minutes = p.minutes(&arena); p.bad {
			return nil
		}
	}
	return out
}

// AppendMorePeers encodes SectionMorePeers from two results of PeerEncoder. A nil result marks that list
// as incomplete.
//
//	per list: 0, or 1 and the form of SectionPeers
func AppendMorePeers(e *Encoder, queued, renamed []byte) {
	for _, list := range [][]byte{queued, renamed} {
		e.byte(byte(min(len(list), 1)))
		e.Raw(list)
	}
}

func parseMorePeers(p *Parser) (m MorePeers) {
	list := func() ([]PeerStats, bool) {
		switch p.byte() {
		case 0:
		case 1:
			return parsePeers(p), true
		default:
			p.Fail()
		}
		return nil, false
	}
	m.Queued, m.AllQueued = list()
	m.Renamed, m.AllRenamed = list()
	return m
}
