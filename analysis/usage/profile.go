package usage

import "unsafe"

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
	slots      []slot
	sampled    uint64 // spans
	memory     int64
}

// cell is the amount of one attribute of an origin. spans counts the spans that have the attribute.
type cell struct {
	origin, attribute int32
	amount
}

// slot says which share of an origin's amount falls into an interval.
type slot struct {
	origin int32
	when   interval
	share  amount
}

// wholeProfile puts all of a block into one summary row.
func wholeProfile(l label) *profile {
	all := amount{spans: 1, stored: 1}
	return &profile{origins: []origin{summaryOrigin(l)}, attributes: []label{l}, totals: []amount{all}, cells: []cell{{amount: all}}}
}

var rollupsProfile, unreadProfile = wholeProfile(rollupsLabel), wholeProfile(unreadLabel)

func (p *profile) measure() {
	n := cap(p.origins)*int(unsafe.Sizeof(origin{})+unsafe.Sizeof(amount{})) + cap(p.cells)*int(unsafe.Sizeof(cell{})) + cap(p.slots)*int(unsafe.Sizeof(slot{}))
	for i := range p.origins {
		n += len(p.origins[i].service.name) + len(p.origins[i].operation.name)
	}
	for _, a := range p.attributes {
		n += int(unsafe.Sizeof(a)) + len(a.name)
	}
	p.memory = int64(n)
}
