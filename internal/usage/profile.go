package usage

import (
	"slices"
	"unsafe"
)

// label is a name from spans, or the description of a summary row such as "other services".
type label struct {
	name    string
	summary bool
}

// The labels of summary rows.
var (
	otherLabel   = label{"other", true}
	rollupsLabel = label{"rollups of removed spans", true}
	deletedLabel = label{"deleted, not yet purged", true}
	unreadLabel  = label{"blocks that could not be read", true}
	baseLabel    = label{"IDs, times, names and indexes", true}
	eventsLabel  = label{"names and times of events", true}
	linksLabel   = label{"IDs of links", true}
	statusLabel  = label{"status messages and trace states", true}
)

// origin is what bytes are reported by, besides the attribute.
type origin struct {
	service, namespace, operation label
	// healthCheck is the TraceQL condition that marks the trace's root span as a health check, if any.
	healthCheck string
	// failed is set if the trace has a span with an error.
	failed bool
}

// owner returns the fields that a request can select.
func (o *origin) owner() origin { return origin{service: o.service, namespace: o.namespace} }

// stratum returns the fields that are known without the rest of the trace.
func (o *origin) stratum() origin {
	return origin{service: o.service, namespace: o.namespace, operation: o.operation}
}

func summaryOrigin(l label) origin { return origin{service: l, namespace: l, operation: l} }

// amount is the size of some spans, or of one attribute of them.
type amount struct{ spans, received, stored float64 }

func (a *amount) add(b amount) {
	a.spans, a.received, a.stored = a.spans+b.spans, a.received+b.received, a.stored+b.stored
}

func (a amount) times(b amount) amount {
	return amount{a.spans * b.spans, a.received * b.received, a.stored * b.stored}
}

func (a amount) scaled(f float64) amount { return a.times(amount{f, f, f}) }

// profile divides a block. It is immutable. Its amounts are fractions: stored of the block's bytes, and spans
// of its rows. received is in bytes for each row of the block.
type profile struct {
	origins    []origin
	attributes []label  // as TraceQL writes them
	totals     []amount // by origin
	cells      []cell
	timelines  []*timeline // by origin; nil if the block counts evenly over its time
	grid
	sampled uint64 // spans
	memory  int64
}

// cell is the amount of one attribute of an origin. spans counts the spans that have the attribute.
type cell struct {
	origin, attribute int32
	amount
}

// grid divides the time of a block into slots, which are numbered from the Unix epoch.
type grid struct {
	times     interval // no slot reaches beyond them
	slotWidth int64
}

func (g grid) slot(number int64) interval {
	return interval{max(number*g.slotWidth, g.times.from), min((number+1)*g.slotWidth, g.times.to)}
}

// timeline divides the amounts of some origins over time. Stored bytes are taken to follow the received ones.
type timeline struct {
	slots        []slot
	spans, bytes float64 // of all slots
}

// slot has weights, which count in proportion to those of its timeline.
type slot struct {
	number       int64
	spans, bytes float32
}

func (t *timeline) add(number int64, spans, bytes float64) {
	s := slot{number, float32(spans), float32(bytes)}
	t.slots = append(t.slots, s)
	t.spans += float64(s.spans)
	t.bytes += float64(s.bytes)
}

func (t *timeline) share(s slot) amount {
	bytes := ratio(float64(s.bytes), t.bytes)
	return amount{ratio(float64(s.spans), t.spans), bytes, bytes}
}

// wholeProfile puts all of a block into one summary row.
func wholeProfile(l label) *profile {
	all := amount{spans: 1, stored: 1}
	return &profile{origins: []origin{summaryOrigin(l)}, attributes: []label{l}, totals: []amount{all}, cells: []cell{{amount: all}}}
}

var rollupsProfile, unreadProfile = wholeProfile(rollupsLabel), wholeProfile(unreadLabel)

// addUp sets the totals from the cells.
func (p *profile) addUp() {
	p.totals = make([]amount, len(p.origins))
	for _, c := range p.cells {
		if a := p.attributes[c.attribute]; a != baseLabel && a != deletedLabel {
			c.spans = 0
		}
		p.totals[c.origin].add(c.amount)
	}
}

// withoutTimes returns a much smaller profile for a block that counts evenly over its time. All origins then have
// the same size, so one of them can hold the cells of all that a request selects together.
func (p *profile) withoutTimes() *profile {
	holders := make([]int32, len(p.origins))
	holderOf := map[origin]int32{}
	for i := range p.origins {
		holderOf[p.origins[i].owner()] = int32(i)
	}
	for i := range p.origins {
		holders[i] = holderOf[p.origins[i].owner()]
	}
	var cells []cell
	places := map[cellKey]int{}
	for _, c := range p.cells {
		c.origin = holders[c.origin]
		if at, ok := places[cellKey{c.origin, c.attribute}]; ok {
			cells[at].add(c.amount)
		} else {
			places[cellKey{c.origin, c.attribute}] = len(cells)
			cells = append(cells, c)
		}
	}
	out := &profile{origins: p.origins, attributes: p.attributes, totals: p.totals, cells: slices.Clone(cells), sampled: p.sampled}
	out.measure()
	return out
}

func (p *profile) measure() {
	n := cap(p.origins)*int(unsafe.Sizeof(origin{})+unsafe.Sizeof(amount{})) + cap(p.cells)*int(unsafe.Sizeof(cell{}))
	counted := map[*timeline]bool{}
	for _, t := range p.timelines {
		if !counted[t] {
			n += int(unsafe.Sizeof(*t)) + cap(t.slots)*int(unsafe.Sizeof(slot{}))
		}
		counted[t] = true
	}
	for i := range p.origins {
		n += len(p.origins[i].service.name) + len(p.origins[i].operation.name)
	}
	for _, a := range p.attributes {
		n += int(unsafe.Sizeof(a)) + len(a.name)
	}
	p.memory = int64(n)
}
