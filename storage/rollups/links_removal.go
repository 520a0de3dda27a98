package rollups

import (
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/trace"
)

// The count of a span with links depends on its own trace, on the traces of its targets, and on the traces of
// the spans that claim its messages. It depends on nothing else, so the effect of removing some traces can be
// computed from a few spans, and computed again in memory if other traces have been removed meanwhile.

// RemovalFields returns the fields that Links.Gather reads of the batches that have links.
func RemovalFields(rules *derived.Rules) []storage.Field {
	return slices.Concat(LinkFields, []storage.Field{linkSpans}, TargetFields(rules))
}

// LinkRemoval holds the spans with links whose counts depend on some traces that are about to be removed. Call
// its methods in this order:
//
//	NoteClaims   for the links of the removed traces
//	AddAffected  for the links of every span that is in a removed trace or in one of Claimed, or links to one
//	AddClaimers  for the links of every span that links to one of Contested
//	Links        to find the targets
//	Lost         any number of times
//
// It is not safe for concurrent use.
type LinkRemoval struct {
	removed            func(*trace.ID) bool
	claimed, contested map[linkTarget]bool
	affected, claimers Links
	traceOf            map[*linkEnd]trace.ID // of the spans that link
}

// NewLinkRemoval returns an empty LinkRemoval for the traces for which removed is true.
func NewLinkRemoval(removed func(*trace.ID) bool) *LinkRemoval {
	return &LinkRemoval{removed: removed, claimed: map[linkTarget]bool{}, contested: map[linkTarget]bool{}, traceOf: map[*linkEnd]trace.ID{}}
}

// eachSpan calls yield with the links of each span, and with its trace. Only Gather may have changed l.
func (l *Links) eachSpan(yield func(trace.ID, []link)) {
	rest := l.links
	for _, id := range l.traceOf {
		n := 1
		for n < len(rest) && rest[n].from == rest[0].from {
			n++
		}
		yield(id, rest[:n])
		rest = rest[n:]
	}
}

func (e *linkEnd) mayClaim() bool {
	return e.role == naming.Processes || e.role == naming.Sends || e.role == naming.NoRole && e.kind == kindConsumer
}

func (e *linkEnd) mayBeClaimed() bool { return e.role == naming.Creates || e.role == naming.Receives }

// NoteClaims records the messages that spans of removed traces may claim.
func (r *LinkRemoval) NoteClaims(gathered *Links) {
	gathered.eachSpan(func(id trace.ID, links []link) {
		for i := range links {
			if k := &links[i]; k.via&viaLink != 0 && k.from.mayClaim() && r.removed(&id) {
				r.claimed[k.linkTarget] = true
			}
		}
	})
}

// Claimed returns the sorted traces of the messages that spans of removed traces may claim.
func (r *LinkRemoval) Claimed() []trace.ID { return tracesOf(r.claimed) }

// Contested returns the sorted traces of the messages that other spans may claim from the affected ones.
func (r *LinkRemoval) Contested() []trace.ID { return tracesOf(r.contested) }

func tracesOf(targets map[linkTarget]bool) []trace.ID {
	ids := make([]trace.ID, 0, len(targets))
	for t := range targets {
		ids = append(ids, t.trace)
	}
	slices.SortFunc(ids, func(a, b trace.ID) int { return slices.Compare(a[:], b[:]) })
	return slices.Compact(ids)
}

// AddAffected adds those of some spans whose counts depend on a removed trace, and returns their traces. without
// is as for Links.Take.
func (r *LinkRemoval) AddAffected(gathered *Links, without []storage.Bitmap) (added []trace.ID) {
	gathered.eachSpan(func(id trace.ID, links []link) {
		first := &links[0]
		if without != nil && without[first.batch] != nil && without[first.batch].Has(int(first.row)) {
			return
		}
		depends := func(k link) bool { return r.removed(&k.trace) || k.from.mayBeClaimed() && r.claimed[k.linkTarget] }
		if !r.removed(&id) && !slices.ContainsFunc(links, depends) {
			return
		}
		r.affected.links, r.traceOf[first.from], added = append(r.affected.links, links...), id, append(added, id)
		for i := 0; i < len(links) && first.from.mayBeClaimed(); i++ {
			r.contested[links[i].linkTarget] = true
		}
	})
	return added
}

// AddClaimers adds those of some links that may claim a message of an affected span, and returns their traces.
func (r *LinkRemoval) AddClaimers(gathered *Links) (added []trace.ID) {
	gathered.eachSpan(func(id trace.ID, links []link) {
		for _, k := range links {
			if k.via&viaLink != 0 && k.from.mayClaim() && r.contested[k.linkTarget] {
				r.claimers.links, r.traceOf[k.from], added = append(r.claimers.links, k), id, append(added, id)
			}
		}
	})
	return added
}

// Links returns the sorted links of the affected spans. Call only ClaimReach, Reach, Traces and Find on them.
func (r *LinkRemoval) Links() *Links {
	r.affected.Sort()
	return &r.affected
}

// Bytes estimates the memory of the removal, including what Lost needs.
func (r *LinkRemoval) Bytes() int64 {
	const perLink, perSpan, perTarget = 160, 450, 64
	return int64(len(r.affected.links)+len(r.claimers.links))*perLink + int64(len(r.traceOf))*perSpan + int64(len(r.claimed)+len(r.contested))*perTarget
}

// Lost returns, in the view Finest, the calls that links no longer show after the removal, less those that they
// show instead. gone has the traces that others have removed since the spans were added.
func (r *LinkRemoval) Lost(gone map[trace.ID]bool) Packed {
	before := r.count(func(id *trace.ID) bool { return gone[*id] })
	before.Subtract(r.count(func(id *trace.ID) bool { return gone[*id] || r.removed(id) }).Pack())
	return before.Pack()
}

// count counts the affected spans as if some traces did not exist.
func (r *LinkRemoval) count(absent func(*trace.ID) bool) *Table {
	t := NewTable(Finest)
	present := func(all *Links) *Links {
		out := &Links{links: make([]link, 0, len(all.links))}
		for _, k := range all.links {
			if id := r.traceOf[k.from]; absent(&id) {
				continue
			}
			if k.table = t; absent(&k.trace) { // Find has set these fields from the spans of that trace alone
				k.to, k.claimed, k.replaced = nil, false, false
			}
			out.links = append(out.links, k)
		}
		return out
	}
	links := present(&r.affected)
	links.Claim(present(&r.claimers))
	links.Count(nil)
	return t
}

// WithEdges returns a copy of b with other edges, which were counted in the view Finest. Their numbers may be
// negative.
func (b *Built) WithEdges(edges [Parts]Packed) *Built {
	out := *b
	for part := range edges {
		for tier, p := range packTiers(keyedEntries(edges[part])) {
			out.Series[Edges][tier][part] = p
		}
	}
	return &out
}
