package loadgen

import "encoding/binary"

// Span describes a generated span to Config.Watch. Its strings must not be modified.
type Span struct {
	Trace                [16]byte
	ID, Parent           uint64 // as big-endian numbers; Parent is 0 for a root
	Service, Name        string
	Operation            string // the usual name, which differs from Name if that has an ID in it
	Caller               string // the parent's service, or the span's own for a root
	Pod, Version, Region string // of the resource; Region only with Config.Regions
	Kind                 uint8
	Start, End           uint64 // ns since the Unix epoch
	Error                bool
	HTTPStatus           int  // of spans that carry one, else 0
	Late                 bool // arrives after the rest of its trace
	Resumed              bool // generated after the trace's pause
	// User is the value of user.id, empty on spans without it.
	User string
	// Weight is the number of spans that this one stands for: 1 without Config.Sampling.
	Weight float64
}

// emit encodes a span and adds it to its pod's batch, or holds it back if it is a late span or awaits the
// sampling decision.
func (g *Generator) emit(op *operation, s *spanState, id, parent uint64, flags uint32, start, end uint64) {
	b := append(g.span[:0], tagTraceID, 16)
	b = append(b, g.flow.id[:]...)
	b = append(b, tagSpanID, 8)
	b = binary.BigEndian.AppendUint64(b, id)
	if parent != 0 {
		b = append(b, tagParentSpanID, 8)
		b = binary.BigEndian.AppendUint64(b, parent)
	} else {
		g.flow.root = id
	}
	var name []byte // nil for the usual name
	withoutRoute := false
	if g.namer != nil {
		name, withoutRoute = g.nameWithID(op, id)
	}
	if name == nil {
		b = append(b, op.head...)
	} else {
		b = append(appendField(b, tagName, name), tagKind, op.sentKind)
		g.stats.IDsInNames++
	}
	b = binary.LittleEndian.AppendUint64(append(b, tagStart), start)
	b = binary.LittleEndian.AppendUint64(append(b, tagEnd), end)
	attributesAt := len(b)
	b = g.run(b, op.attributes, s)
	if withoutRoute {
		b = g.namer.removeRoute(b, attributesAt, op)
	}
	attributesEnd := len(b)

	fault := s.outcome.fault
	if op.event != nil && g.rnd.happens(op.event.p) {
		b = g.appendEvent(b, op.event.name, op.event.attributes, s, start+(end-start)/2)
	}
	if fault != nil && fault.event != nil {
		b = g.appendEvent(b, "exception", fault.event, s, end-min(end-start, 40_000))
		g.stats.Exceptions++
	}
	if op.links {
		b = g.appendLinks(b)
	}
	if fault != nil {
		b = append(b, fault.status...)
		g.stats.Errors++
		g.errors[op.index]++
	} else {
		b = append(b, statusOK...)
	}
	b = append(b, 0x85, 0x01)
	b = binary.LittleEndian.AppendUint32(b, flags)
	g.span = b

	g.counts[op.index]++
	if !g.flow.disturbed {
		g.spans++
	}
	g.stats.Spans++
	g.flow.spans++
	var due uint64 // of a late span, which arrives after two seconds to five minutes
	if g.flow.late && g.rnd.happens(lateSpan) {
		g.stats.Late++
		due = g.clock() + g.rnd.logUniform(2e9, 300e9)
	}
	p := &g.pods[s.pod]
	if g.restarts != nil {
		p = g.restarts.podAt(s.pod, g.entered)
	}
	if g.cfg.Watch != nil {
		g.describe(op, s, p, name, id, parent, start, end, due != 0)
		if g.sampler == nil {
			g.cfg.Watch(&g.seen)
		}
	}
	switch {
	case g.sampler != nil:
		g.hold(heldSpan{op: op, pod: p, due: due, failed: fault != nil, attributesEnd: attributesEnd}, b)
	case due != 0:
		g.submit(&g.out, p, op.scope, b, due, Tally{})
	default:
		g.place(&g.out, p, op.scope, b)
	}
}

func (g *Generator) appendEvent(b []byte, name string, attributes program, s *spanState, at uint64) []byte {
	e := binary.LittleEndian.AppendUint64(append(g.event[:0], tagEventTime), at)
	e = appendText(e, tagEventName, name)
	e = g.run(e, attributes, s)
	g.event = e
	g.stats.Events++
	return appendField(b, tagEvent, e)
}

// appendLinks links to two to nine of the newest producers, if there were any.
func (g *Generator) appendLinks(b []byte) []byte {
	have := min(g.producerAt, len(g.producers))
	if have == 0 {
		return b
	}
	for range g.rnd.between(2, 9) {
		p := &g.producers[g.rnd.below(uint32(have))]
		l := append(g.event[:0], tagTraceID, 16)
		l = append(l, p.trace[:]...)
		l = binary.BigEndian.AppendUint64(append(l, tagSpanID, 8), p.span)
		l = g.run(l, linkAttributes, nil)
		l = binary.LittleEndian.AppendUint32(append(l, tagLinkFlags), flagsRemote)
		g.event = l
		g.stats.Links++
		b = appendField(b, tagLink, l)
	}
	return b
}

var linkAttributes = compile(tagLinkAttribute, []spec{str("messaging.system", "kafka"), intIn("messaging.kafka.message.offset", 1_000_000, 9_000_000)})

// describe fills in g.seen. name is nil for the usual name.
func (g *Generator) describe(op *operation, s *spanState, p *pod, name []byte, id, parent uint64, start, end uint64, late bool) {
	sp := &g.seen
	*sp = Span{
		Trace: g.flow.id, ID: id, Parent: parent, Service: g.top.services[op.service].name, Name: op.name, Kind: op.sentKind,
		Start: start, End: end, Error: s.outcome.fault != nil, Late: late, Resumed: g.flow.resumed,
		Caller: g.top.services[g.pods[s.caller].service].name,
		Pod:    p.name, Version: p.version, Operation: op.name, Weight: 1,
	}
	if name != nil {
		sp.Name = string(name)
	}
	if g.top.services[op.service].sidecar {
		sp.Pod, sp.Version = "", ""
	}
	if g.cfg.Regions {
		sp.Region = regionNames[regionOf[p.node]]
	}
	if op.hasHTTPStatus {
		sp.HTTPStatus = int(s.outcome.http)
	}
	if op.hasUser {
		sp.User = string(appendUser(nil, g.flow.user))
	}
}
