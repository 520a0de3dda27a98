package errorcount

import (
	"cmp"
	"slices"
	"strings"
)

// Share counts a group's errors in one service, or in one operation or version of a service.
type Share struct {
	Service string `json:"service"`
	Name    string `json:"name,omitempty"`
	Count   int    `json:"count"`
	First   int64  `json:"first"`
	Last    int64  `json:"last"`

	Extra float64 `json:"-" cbor:"extra"` // as in Group
}

const (
	// maxShares limits each list of shares in an answer. It has the largest, which are known only at the end. So a
	// Table counts all shares, or else the order in which blocks are read would decide.
	maxShares = 50
	// maxTableShares limits that. Beyond it, a list that has maxShares takes no further ones.
	maxTableShares = 200_000
	// shareBytes is the memory of a share with its entry in an index.
	shareBytes = 160
)

// shareKey identifies a share of a group. list is an index of Group.shareLists.
type shareKey struct {
	list          int
	service, name string
}

const serviceShares, operationShares, versionShares = 0, 1, 2

func (g *Group) shareLists() [3]*[]Share { return [3]*[]Share{&g.Services, &g.Operations, &g.Versions} }

// addShare adds a share to one of the lists. room is the number of new shares that are allowed, and is lowered.
// A share that is refused once is always refused, so each one in the list has all of its errors.
func (g *Group) addShare(list int, s Share, room *int) {
	key, all := shareKey{list, s.Service, s.Name}, g.shareLists()[list]
	if at, ok := g.shareAt[key]; ok {
		o := &(*all)[at]
		o.Count, o.Extra = o.Count+s.Count, o.Extra+s.Extra
		o.First, o.Last = min(o.First, s.First), max(o.Last, s.Last)
		return
	}
	if *room <= 0 && len(*all) >= maxShares {
		g.lacksShares = true
		return
	}
	if g.shareAt == nil {
		g.shareAt = map[shareKey]int{}
	}
	g.shareAt[key] = len(*all)
	*all = append(*all, s)
	*room--
}

// addShares adds all shares of another group.
func (g *Group) addShares(o *Group, room *int) {
	for list, shares := range o.shareLists() {
		for _, s := range *shares {
			g.addShare(list, s, room)
		}
	}
}

// keepLargestShares ends the counting of shares.
func (g *Group) keepLargestShares() {
	g.shareAt, g.lacksShares = nil, false
	g.sortShares(func(s Share) int { return Weighted(s.Count, s.Extra) })
	for _, shares := range g.shareLists() {
		*shares = (*shares)[:min(len(*shares), maxShares)]
	}
}

func (g *Group) sortShares(count func(Share) int) {
	for _, shares := range g.shareLists() {
		slices.SortFunc(*shares, func(a, b Share) int {
			return cmp.Or(cmp.Compare(count(b), count(a)), strings.Compare(a.Service, b.Service), strings.Compare(a.Name, b.Name))
		})
	}
}
