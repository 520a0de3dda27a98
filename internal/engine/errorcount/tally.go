package errorcount

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/internal/engine/errorkind"
)

// MaxTallied is the most kinds that a Tally may have.
const MaxTallied = 100_000

// tallyBytes is the memory of a kind in a tallier.
const tallyBytes = 80

// KindKey identifies a kind by its IDs as numbers. The kinds of a family are neighbours in the order of keys.
type KindKey struct {
	_ struct{} `cbor:",toarray"`
	// Family equals Kind for a kind that has no family.
	Family, Kind uint64
}

func keyOf(c *errorkind.Class) KindKey {
	return KindKey{Family: idNumber(cmp.Or(c.FamilyID, c.ID)), Kind: idNumber(c.ID)}
}

func idNumber(id string) uint64 {
	n, _ := strconv.ParseUint(id, 16, 64) // a group ID has 16 hexadecimal digits
	return n
}

func (k KindKey) compare(o KindKey) int {
	if k.Family != o.Family {
		return cmp.Compare(k.Family, o.Family)
	}
	return cmp.Compare(k.Kind, o.Kind)
}

// TallyRequest asks for the first Most kinds from a key on, or for fewer.
type TallyRequest struct {
	From KindKey
	Most int
}

// Tally counts all errors of the kinds in a range of keys, whether they have groups or not.
type Tally struct {
	// Kinds is sorted by key.
	Kinds []Tallied
	// Next is the first key after the range. It is nil if no kind follows.
	Next *KindKey
}

// Tallied is the size of a kind.
type Tallied struct {
	_   struct{} `cbor:",toarray"`
	Key KindKey
	// Count and Extra are as in Group.
	Count int
	Extra float64
}

func (t *Tallied) add(o Tallied) {
	t.Count += o.Count
	t.Extra += o.Extra
}

// tallier makes a Tally. It narrows its range whenever it has too many kinds.
type tallier struct {
	TallyRequest
	kinds map[KindKey]Tallied
	next  *KindKey
}

// newTallier returns nil if the request asks for no tally.
func newTallier(req *Request) *tallier {
	if req.Tally == nil {
		return nil
	}
	return &tallier{TallyRequest: *req.Tally, kinds: map[KindKey]Tallied{}}
}

func (t *tallier) isBeyond(k KindKey) bool { return t.next != nil && k.compare(*t.next) >= 0 }

func (t *tallier) add(kind Tallied) {
	if kind.Key.compare(t.From) < 0 || t.isBeyond(kind.Key) {
		return
	}
	kind.add(t.kinds[kind.Key])
	t.kinds[kind.Key] = kind
	if len(t.kinds) > t.Most {
		keys := slices.SortedFunc(maps.Keys(t.kinds), KindKey.compare)
		t.endAt(keys[len(keys)*3/4])
	}
}

func (t *tallier) endAt(next KindKey) {
	if !t.isBeyond(next) {
		t.next = &next
		maps.DeleteFunc(t.kinds, func(k KindKey, _ Tallied) bool { return t.isBeyond(k) })
	}
}

func (t *tallier) tally() *Tally {
	if t == nil {
		return nil
	}
	kinds := slices.SortedFunc(maps.Values(t.kinds), func(a, b Tallied) int { return a.Key.compare(b.Key) })
	return &Tally{Kinds: kinds, Next: t.next}
}

// mergeTallies returns the tally of the range that all shards have covered. It returns nil if one has no tally.
func mergeTallies(req *Request, shards []*Answer) *Tally {
	t := newTallier(req)
	for _, a := range shards {
		if t == nil || a.Tally == nil {
			return nil
		}
		if a.Tally.Next != nil {
			t.endAt(*a.Tally.Next)
		}
		for _, kind := range a.Tally.Kinds {
			t.add(kind)
		}
	}
	return t.tally()
}
