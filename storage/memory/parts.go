package memory

import (
	"slices"
	"sync"
)

// parts are what several queries may hold at the same time, such as the index of a block that the cache has
// no room for. It is in memory once, and counts once.
type parts struct {
	mu   sync.Mutex
	held map[any]*part
}

type part struct {
	value   any
	bytes   int64
	holders []*Account // of queries; the first one pays
}

// Part returns a part that some query holds; this one holds it too from then on.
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

// HoldPart charges a part to the query, until that ends or calls ReleaseParts, and has Part return it.
func (a *Account) HoldPart(key, value any, bytes int64) error {
	if a = a.Query(); a == nil {
		return nil
	}
	if err := a.Charge(bytes); err != nil {
		return err
	}
	if _, ok := a.Part(key); ok { // another query was quicker, or this one has it already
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

// ReleaseParts has the query hold some parts no longer.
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
