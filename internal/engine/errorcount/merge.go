package errorcount

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
)

// Part is the table of one shard of a request, which a frontend merges with the others.
type Part struct {
	Groups []PartGroup
	// Mixed lists the families that had more messages than the request allows. Their further messages are in
	// the family's own group.
	Mixed []string
	// HasReserved is set if the table has heeded Request.Reserved.
	HasReserved bool `cbor:",omitempty"`
}

// PartGroup is a group with what merging needs to know of it. Kind has fields that are not sent, so whatever
// depends on them is computed by the querier.
type PartGroup struct {
	Group *Group
	Start uint64 // of its example
	// Family is an empty group for the family of a group that has a message or a peer. Otherwise it is nil.
	Family *Group
	// AllShares is set if the group lacks no share. Otherwise a list with maxShares or more may.
	AllShares bool `cbor:",omitempty"`
}

// Part returns the result of a shard. The table must not be used afterwards.
func (t *Table) Part() *Answer {
	a := t.out
	a.Part = &Part{HasReserved: len(t.req.Reserved) > 0}
	a.Tally = t.tallier.tally()
	a.Blocks = t.blockErrors()
	for id, g := range t.groups {
		g.Where, g.Example = g.Kind.Where(), g.newest.shown(t.req.Stacks)
		own := PartGroup{Group: g, Start: g.newest.start, AllShares: !g.lacksShares}
		if family, ok := t.familyOf[id]; ok {
			kind := g.Family()
			own.Family = &Group{ID: family, Kind: kind, Where: kind.Where()}
		} else if g.Mixed && t.mixes(id) {
			a.Part.Mixed = append(a.Part.Mixed, id)
		}
		a.Part.Groups = append(a.Part.Groups, own)
	}
	return &a
}

// merged is a group of all shards.
type merged struct {
	PartGroup
	in []bool // by shard: it has the group
	// fullLists counts the shards in which a list of shares was full, and listedIn those of them that list each
	// share. A share that such a shard does not list may lack some errors.
	fullLists [3]int
	listedIn  map[shareKey]int
}

// add adds the errors of another group, which has no span in common with this one.
func (m *merged) add(o *PartGroup) {
	g, more := m.Group, o.Group
	g.Code = max(g.Code, more.Code)
	// Hexadecimal IDs are ordered like the bytes that example.isNewerThan compares.
	if g.Count == 0 || cmp.Or(cmp.Compare(o.Start, m.Start), strings.Compare(g.Example.Trace, more.Example.Trace), strings.Compare(g.Example.Span, more.Example.Span)) > 0 {
		g.Example, m.Start = more.Example, o.Start
	}
	if g.Count == 0 || more.First < g.First {
		g.First = more.First
	}
	g.Count, g.Extra, g.Last = g.Count+more.Count, g.Extra+more.Extra, max(g.Last, more.Last)
	for i, n := range more.Points {
		g.Points[i] += n
	}
	for i, extra := range more.ExtraPoints {
		g.addExtra(i, extra)
	}
	room := math.MaxInt // each shard has had its limit
	g.addShares(more, &room)
}

// noteFullLists records which shares a shard's group may lack.
func (m *merged) noteFullLists(o *PartGroup) {
	for list, shares := range o.Group.shareLists() {
		if o.AllShares || len(*shares) < maxShares {
			continue
		}
		m.fullLists[list]++
		for _, s := range *shares {
			m.listedIn[shareKey{list, s.Service, s.Name}]++
		}
	}
}

// absorb adds another merged group.
func (m *merged) absorb(o *merged) {
	m.add(&o.PartGroup)
	for list, n := range o.fullLists {
		m.fullLists[list] += n
	}
	for key, n := range o.listedIn {
		m.listedIn[key] += n
	}
}

// dropInexactShares removes the shares that may lack some errors. No more can be added afterwards.
func (m *merged) dropInexactShares() {
	for list, shares := range m.Group.shareLists() {
		*shares = slices.DeleteFunc(*shares, func(s Share) bool {
			return m.listedIn[shareKey{list, s.Service, s.Name}] < m.fullLists[list]
		})
	}
}

// merger adds up the parts of a request.
type merger struct {
	req    *Request
	shards []*Answer
	groups map[string]*merged
	out    Answer
}

// Merge returns the answer that the shards of a request make together, without its Completeness. Each must have
// a Part. As in a Table, a group has every error of its kind. If a shard has reached a limit of the request, it
// may have counted a kind elsewhere, and the other shards' errors of that kind are then moved there too.
func Merge(req *Request, shards []*Answer) (*Answer, error) {
	m := &merger{req: req, shards: shards, groups: map[string]*merged{}}
	if len(req.Known) > 0 {
		m.out.Last = map[string]int64{}
	}
	for n, a := range shards {
		m.out.Spans, m.out.Extra, m.out.Ungrouped = m.out.Spans+a.Spans, m.out.Extra+a.Extra, m.out.Ungrouped+a.Ungrouped
		m.out.Stopped, m.out.CountedFrom = cmp.Or(m.out.Stopped, a.Stopped), max(m.out.CountedFrom, a.CountedFrom)
		m.out.Blocks = append(m.out.Blocks, a.Blocks...)
		if n == 0 {
			m.out.Grouping = a.Grouping
		} else if a.Grouping != m.out.Grouping {
			m.out.Grouping = MixedGroupings
		}
		if a.Part == nil || len(a.Last) > 0 && m.out.Last == nil {
			return nil, errInvalidPart
		}
		for id, last := range a.Last {
			m.out.Last[id] = max(m.out.Last[id], last)
		}
		for i := range a.Part.Groups {
			g := &a.Part.Groups[i]
			if g.Group == nil || len(g.Group.Points) != req.points() || len(g.Group.ExtraPoints) > len(g.Group.Points) {
				return nil, errInvalidPart
			}
			all := m.groupLike(g.Group)
			all.add(g)
			all.noteFullLists(g)
			all.Family, all.in[n] = g.Family, true
		}
	}
	m.out.Tally = mergeTallies(req, shards)
	m.applyLimits()
	groups := map[string]*Group{}
	for id, g := range m.groups {
		g.dropInexactShares()
		groups[id] = g.Group
	}
	m.out.list(req, groups)
	return &m.out, nil
}

var errInvalidPart = errors.New("a querier sent an invalid part of the errors")

// groupLike returns the group with the ID of another, and adds an empty one if there is none.
func (m *merger) groupLike(g *Group) *merged {
	if m.groups[g.ID] == nil {
		empty := &Group{ID: g.ID, Kind: g.Kind, Where: g.Where, Points: make([]int, m.req.points()), Versions: []Share{}}
		m.groups[g.ID] = &merged{Group: empty, in: make([]bool, len(m.shards)), listedIn: map[shareKey]int{}}
	}
	return m.groups[g.ID]
}

// mostFrequentFirst returns the groups in the order in which they get the places that a request allows.
func (m *merger) mostFrequentFirst() []*merged {
	return slices.SortedFunc(maps.Values(m.groups), func(a, b *merged) int {
		more := Weighted(b.Group.Count, b.Group.Extra) - Weighted(a.Group.Count, a.Group.Extra)
		return cmp.Or(more, cmp.Compare(b.Group.Last, a.Group.Last), strings.Compare(a.Group.ID, b.Group.ID))
	})
}

// lacks reports whether a shard for which overLimit is true does not have a group, and had no place reserved for it.
func (m *merger) lacks(g *merged, overLimit func(*Answer) bool) bool {
	for n, a := range m.shards {
		hadPlace := g.in[n] || a.Part.HasReserved && m.req.reserves(g.Group.ID)
		if !hadPlace && overLimit(a) {
			return true
		}
	}
	return false
}

// applyLimits moves the messages beyond Request.Messages into their families, and drops the groups beyond
// Request.Groups. Groups that may be incomplete go the same ways.
func (m *merger) applyLimits() {
	drop := func(g *merged) {
		m.out.Ungrouped += g.Group.Count
		delete(m.groups, g.Group.ID)
	}
	mix := func(g *merged) {
		m.groupLike(g.Family).absorb(g)
		delete(m.groups, g.Group.ID)
	}
	messages := map[string]int{}
	for _, g := range m.mostFrequentFirst() {
		switch {
		case g.Family != nil && m.lacks(g, func(a *Answer) bool { return slices.Contains(a.Part.Mixed, g.Family.ID) }):
			mix(g)
		case m.lacks(g, func(a *Answer) bool { return a.Ungrouped > 0 }):
			drop(g)
		case g.Family != nil:
			if messages[g.Family.ID]++; messages[g.Family.ID] > m.req.Messages {
				mix(g)
			}
		}
	}
	for _, g := range m.mostFrequentFirst() { // as Table.fold does
		if g.Family != nil && g.Group.Count == 1 && m.groups[g.Family.ID] != nil {
			mix(g)
		}
	}
	for n, g := range m.mostFrequentFirst() {
		if n >= m.req.Groups {
			drop(g)
		}
	}
}
