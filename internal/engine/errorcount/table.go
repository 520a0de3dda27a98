package errorcount

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/errorkind"
)

// Table adds up the lists of one request. It is not safe for concurrent use.
//
// A group in the table has every error of its kind. Once a limit is reached no further group is made, so the
// kinds that come first get their own, besides those of Request.Reserved.
type Table struct {
	req       *Request
	groups    map[string]*Group // by ID
	familyOf  map[string]string // of the groups that have a message or a peer
	messages  map[string]int    // by family: how many groups it has
	known     map[string]bool   // Request.Known
	shareRoom int               // see Group.addShare
	places    int               // for further groups that are not reserved
	tallier   *tallier          // may be nil
	out       Answer

	blocks     []blockCounts
	blockBytes int64
}

// NewTable returns an empty table for a request that has passed its Check.
func NewTable(req *Request) *Table {
	t := &Table{req: req, groups: map[string]*Group{}, familyOf: map[string]string{}, messages: map[string]int{}, shareRoom: maxTableShares}
	t.places = req.Groups - len(req.Reserved)
	t.tallier = newTallier(req)
	t.out.Grouping = errorkind.Grouping
	if len(req.Known) > 0 {
		t.known, t.out.Last = map[string]bool{}, map[string]int64{}
		for _, id := range req.Known {
			t.known[id] = true
		}
	}
	return t
}

// Spans returns the number of spans that were added.
func (t *Table) Spans() int { return t.out.Spans }

// Bytes estimates the memory of the table. It grows with the groups, which are limited.
func (t *Table) Bytes() (n int64) {
	n = t.blockBytes
	if t.tallier != nil {
		n += tallyBytes * int64(len(t.tallier.kinds))
	}
	for _, g := range t.groups {
		shares := cap(g.Services) + cap(g.Operations) + cap(g.Versions)
		n += kindBytes + g.newest.bytes() + int64(g.TextBytes()+8*(len(g.Points)+len(g.ExtraPoints))+shareBytes*shares)
	}
	return n
}

// Add adds the errors of a list that are in the time range of the request.
func (t *Table) Add(l *List) { t.add(l, nil) }

// add also counts the errors in byGroup, unless that is nil.
func (t *Table) add(l *List, byGroup map[*Group]inBlock) {
	byCell := make([]Share, len(l.cells))
	for i, start := range l.starts {
		if start >= t.req.Start && start < t.req.End {
			s, at := &byCell[l.cellOf[i]], int64(start/1e6)
			if s.Count == 0 || at < s.First {
				s.First = at
			}
			s.Count, s.Last = s.Count+1, max(s.Last, at)
		}
	}
	byKind := make([]Share, len(l.kinds))
	for n := range byCell {
		s, c := &byCell[n], &l.cells[n]
		if s.Extra = float64(s.Count) * c.extra; c.first {
			t.out.Spans, t.out.Extra = t.out.Spans+s.Count, t.out.Extra+s.Extra
		}
		k := &byKind[c.kind]
		k.Count, k.Last = k.Count+s.Count, max(k.Last, s.Last)
		k.Extra += s.Extra
	}
	if t.known != nil {
		t.addLast(l, byKind)
		return
	}
	groupOf := make([]*Group, len(l.kinds))
	for _, n := range mostFrequentFirst(byKind) {
		k := &l.kinds[n]
		if t.tallier != nil {
			t.tallier.add(Tallied{Key: keyOf(k.Class), Count: byKind[n].Count, Extra: byKind[n].Extra})
		}
		g := t.groupOf(k)
		if g == nil {
			t.out.Ungrouped += byKind[n].Count
			continue
		}
		groupOf[n] = g
		if byGroup != nil {
			byGroup[g] = inBlock{byGroup[g].errors + byKind[n].Count, k.newest.trace}
		}
		g.offer(k.newest)
		g.Code = max(g.Code, k.Code) // the kinds of a group may differ in it, and their order must not matter
	}
	for _, n := range mostFrequentFirst(byCell) {
		if g := groupOf[l.cells[n].kind]; g != nil {
			g.add(&l.cells[n].site, byCell[n], &t.shareRoom)
		}
	}
	t.addPoints(l, groupOf)
}

// mostFrequentFirst returns the indexes of the counts that are not 0. In that order, rare kinds and sites are
// the ones that a limit leaves out.
func mostFrequentFirst(counts []Share) (order []int) {
	for n := range counts {
		if counts[n].Count > 0 {
			order = append(order, n)
		}
	}
	slices.SortFunc(order, func(a, b int) int {
		more := Weighted(counts[b].Count, counts[b].Extra) - Weighted(counts[a].Count, counts[a].Extra)
		return cmp.Or(more, cmp.Compare(counts[b].Last, counts[a].Last), a-b)
	})
	return order
}

func (t *Table) addPoints(l *List, groupOf []*Group) {
	for i, start := range l.starts {
		c := &l.cells[l.cellOf[i]]
		if g := groupOf[c.kind]; g != nil && start >= t.req.Start && start < t.req.End {
			point := int((start - t.req.Start) / uint64(t.req.Step))
			if g.Points[point]++; c.extra != 0 {
				g.addExtra(point, c.extra)
			}
		}
	}
}

// addLast notes when the known groups occur. A message without a group belongs to its family's mixed group.
func (t *Table) addLast(l *List, byKind []Share) {
	for n := range byKind {
		id := l.kinds[n].ID
		if !t.known[id] {
			id = l.kinds[n].FamilyID
		}
		if byKind[n].Count > 0 && t.known[id] {
			t.out.Last[id] = max(t.out.Last[id], byKind[n].Last)
		}
	}
}

// groupOf returns the group for a kind, or nil if the table is full.
func (t *Table) groupOf(listed *listedKind) *Group {
	if g := t.groups[listed.ID]; g != nil {
		return g
	}
	id, kind, family := listed.ID, listed.Kind, listed.FamilyID
	if family != "" && t.mixes(family) && !t.req.reserves(id) {
		id, kind, family = family, kind.Family(), ""
	}
	g := t.groups[id]
	if g == nil && t.takePlace(id) {
		g = &Group{ID: id, Kind: kind, Points: make([]int, t.req.points()), Versions: []Share{}}
		if t.groups[id] = g; family != "" {
			t.familyOf[id] = family
			t.messages[family]++
		}
	}
	return g
}

// mixes reports whether the further messages of a family go to its mixed group.
func (t *Table) mixes(family string) bool {
	return t.messages[family] >= t.req.Messages || t.req.reserves(family)
}

// takePlace reports whether there is a place for a new group.
func (t *Table) takePlace(id string) bool {
	if t.req.reserves(id) {
		return true
	}
	t.places--
	return t.places >= 0
}

// fold merges each message that occurred only once into its family's mixed group, if there is one. Such
// messages have their own groups only because they were read first.
func (t *Table) fold() {
	for _, id := range slices.Sorted(maps.Keys(t.familyOf)) {
		if g, mixed := t.groups[id], t.groups[t.familyOf[id]]; mixed != nil && g.Count == 1 {
			mixed.absorb(g, &t.shareRoom)
			delete(t.groups, id)
		}
	}
}

// Answer returns the result. The table must not be used afterwards.
func (t *Table) Answer() *Answer {
	t.fold()
	a := t.out
	a.Tally = t.tallier.tally()
	a.Blocks = t.blockErrors()
	a.list(t.req, t.groups)
	for _, g := range a.Groups {
		g.Where, g.Example = g.Kind.Where(), g.newest.shown(t.req.Stacks)
	}
	return &a
}

// list sets the fields that name the groups.
func (a *Answer) list(req *Request, groups map[string]*Group) {
	a.Known, a.Oldest = slices.Sorted(maps.Keys(groups)), int64(req.End/1e6)
	a.LackedPlaces = a.Ungrouped > 0
	for _, g := range groups {
		a.LackedPlaces = a.LackedPlaces || g.Mixed
		a.Oldest = min(a.Oldest, g.First)
		if req.Group == "" || g.ID == req.Group {
			g.keepLargestShares()
			a.Groups = append(a.Groups, g)
		}
	}
	slices.SortFunc(a.Groups, func(a, b *Group) int {
		return cmp.Or(Weighted(b.Count, b.Extra)-Weighted(a.Count, a.Extra), cmp.Compare(b.Last, a.Last), strings.Compare(a.ID, b.ID))
	})
	a.Unlisted = max(len(a.Groups)-req.Listed, 0)
	a.Groups = a.Groups[:len(a.Groups)-a.Unlisted]
}
