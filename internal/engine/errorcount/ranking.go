package errorcount

import (
	"cmp"
	"fmt"
	"slices"
)

// Ranking finds the groups that deserve the places of a request: the largest of those that a Table would make if it
// got the kinds in the order of their sizes. It holds only the best so far.
type Ranking struct {
	req  *Request
	best []Tallied // of the finished families

	// These fields describe the current family. mixed has what is not in messages.
	messages []Tallied
	mixed    Tallied
}

// NewRanking returns a Ranking for the limits of a request.
func NewRanking(req *Request) *Ranking { return &Ranking{req: req} }

// Add adds a tally, which must begin where the one before has ended.
func (r *Ranking) Add(t *Tally) {
	for _, kind := range t.Kinds {
		if family := kind.Key.Family; family != r.mixed.Key.Family {
			r.endFamily()
			r.mixed.Key = KindKey{Family: family, Kind: family}
		}
		if kind.Key.Kind == kind.Key.Family {
			r.offer(kind)
			continue
		}
		r.messages = append(r.messages, kind)
		if len(r.messages) > 2*r.req.Messages {
			r.mixSmallest()
		}
	}
}

func (r *Ranking) mixSmallest() {
	slices.SortFunc(r.messages, largerFirst)
	kept := min(len(r.messages), r.req.Messages)
	for _, kind := range r.messages[kept:] {
		r.mixed.add(kind)
	}
	r.messages = r.messages[:kept]
}

func (r *Ranking) endFamily() {
	r.mixSmallest()
	for _, kind := range r.messages {
		if r.mixed.Count > 0 && kind.Count == 1 { // as Table.fold does
			r.mixed.add(kind)
		} else {
			r.offer(kind)
		}
	}
	if r.mixed.Count > 0 {
		r.offer(r.mixed)
	}
	r.messages = r.messages[:0]
	r.mixed = Tallied{}
}

func (r *Ranking) offer(group Tallied) {
	r.best = append(r.best, group)
	if len(r.best) > 2*r.req.Groups {
		r.dropSmallest()
	}
}

func (r *Ranking) dropSmallest() {
	slices.SortFunc(r.best, largerFirst)
	r.best = r.best[:min(len(r.best), r.req.Groups)]
}

func largerFirst(a, b Tallied) int {
	return cmp.Or(Weighted(b.Count, b.Extra)-Weighted(a.Count, a.Extra), a.Key.compare(b.Key))
}

// Largest returns the sorted IDs for Request.Reserved. Call it after the last tally.
func (r *Ranking) Largest() (ids []string) {
	r.endFamily()
	r.dropSmallest()
	for _, group := range r.best {
		ids = append(ids, fmt.Sprintf("%016x", group.Key.Kind))
	}
	slices.Sort(ids)
	return ids
}
