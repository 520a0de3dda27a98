package memory

import (
	"slices"
	"sync"
)

// parts tracks values that several queries can hold at once, such as a block index that does not fit in
// the cache. Each value is in memory once and is charged once.
type parts struct {
	mu   sync.Mutex
	held map[any]*part
}

type part struct {
	value   any
	bytes   int64
	holders []*Account // query accounts; the first is charged
}

// Part returns a part that some query holds, and adds this query to its holders.
func (a *Account) Part(key any) (value any, ok bool) {
	if a = a.Query(); a == nil {
		return nil, false
	}
	all := &a.budget.parts
	all.mu.Lock()
	defer all.mu.Unlock()
	p := all.held[key]
	if p == nil {
		return nil, false
	}
	if !slices.Contains(p.holders, a) {
		p.holders = append(p.holders, a)
	}
	return p.value, true
}

// HoldPart makes a value available through Part. The query is charged for it until the query ends or calls
// ReleaseParts.
func (a *Account) HoldPart(key, value any, bytes int64) error {
	if a = a.Query(); a == nil {
		return nil
	}
	if err := a.Charge(bytes); err != nil {
		return err
	}
	if _, ok := a.Part(key); ok { // another query stored it first, or this query already holds it
		a.Release(bytes)
		return nil
	}
	all := &a.budget.parts
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.held == nil {
		all.held = map[any]*part{}
	}
	if all.held[key] == nil {
		all.held[key] = &part{value, bytes, []*Account{a}}
	}
	return nil
}

// ReleaseParts releases the query's hold on the parts whose keys match.
func (a *Account) ReleaseParts(of func(key any) bool) {
	if a = a.Query(); a == nil {
		return
	}
	all := &a.budget.parts
	all.mu.Lock()
	defer all.mu.Unlock()
	for key, p := range all.held {
		n := slices.Index(p.holders, a)
		if n < 0 || !of(key) {
			continue
		}
		p.holders = slices.Delete(p.holders, n, n+1)
		if n > 0 {
			continue
		}
		a.Release(p.bytes)
		if len(p.holders) == 0 {
			delete(all.held, key)
		} else {
			p.holders[0].inherit(p.bytes)
		}
	}
}
