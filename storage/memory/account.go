package memory

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"sync"

	"github.com/clewtrace/clew/storage/setting"
)

// Account is what one query holds, or a step of it. It is safe for concurrent use. A nil *Account counts
// nothing.
type Account struct {
	parent *Account // of a step; nil: the account is that of a query
	budget *Budget
	share  int64 // what it may hold however much the others do; that of a step is charged to its parent

	light     bool // it has not waited for a share
	tentative bool // it is part of an attempt that Turns makes again

	mu     sync.Mutex
	held   int64
	closed bool
	letGo  []func() // see AtEnd
}

type accountKey struct{}

// With returns a context that charges to an account.
func With(ctx context.Context, a *Account) context.Context {
	return context.WithValue(ctx, accountKey{}, a)
}

// Of returns the account that ctx has, or nil.
func Of(ctx context.Context) *Account {
	a, _ := ctx.Value(accountKey{}).(*Account)
	return a
}

// Step returns a context for a step of a query. What is charged to it is given back by done.
func Step(ctx context.Context) (_ context.Context, done func()) {
	parent := Of(ctx)
	if parent == nil {
		return ctx, func() {}
	}
	a := &Account{parent: parent, budget: parent.budget, tentative: parent.tentative}
	return With(ctx, a), a.close
}

// ReservedStep is Step with room for so many bytes, if they are to Spare: then steps that begin together do not
// all count on the same memory.
func ReservedStep(ctx context.Context, n int64) (_ context.Context, done func(), ok bool) {
	parent := Of(ctx)
	if parent == nil {
		return ctx, func() {}, true
	}
	if !parent.Spare(n) {
		return ctx, nil, false
	}
	a := &Account{parent: parent, budget: parent.budget, share: n, tentative: parent.tentative}
	return With(ctx, a), sync.OnceFunc(func() { a.close(); parent.Release(n) }), true
}

// Query returns the account of the whole query, for what outlives the step.
func (a *Account) Query() *Account {
	for a != nil && a.parent != nil {
		a = a.parent
	}
	return a
}

// Charge counts bytes that are held, or about to be, until the query or the step ends or they are given back
// by Release. After an error they do not count, and must be let go.
func (a *Account) Charge(n int64) error {
	if a.Try(n) {
		return nil
	}
	return a.budget.full(n, a.tentative)
}

// Keep is Charge for an answer that is in memory already. Queries that run do not stand in its way: they
// end soon, and get no more until then. Other answers do.
func (a *Account) Keep(n int64) error {
	if a.Try(n) {
		return nil
	}
	if b := a.budget; b.light.Load()+n > b.capacity() {
		return b.full(n, a.tentative)
	}
	a.inherit(n)
	return nil
}

// Grown is Charge for what is in memory already, and cannot be let go before the query or the step ends: it
// counts after an error too, so that others do not get the same room.
func (a *Account) Grown(n int64) error {
	err := a.Charge(n)
	if err != nil {
		a.inherit(n)
	}
	return err
}

// inherit charges what is in memory anyway, whatever the budget has left.
func (a *Account) inherit(n int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.closed:
		return
	case a.parent != nil:
		a.parent.inherit(a.ofRest(n))
	default:
		a.budget.taken.Add(a.ofRest(n))
	}
	a.add(n)
}

// AtEnd has something that outlives the step or the query let go what was charged for it, when that ends; at
// once if it has. A nil *Account never ends.
func (a *Account) AtEnd(letGo func()) {
	if a == nil {
		return
	}
	a.mu.Lock()
	closed := a.closed
	if !closed {
		a.letGo = append(a.letGo, letGo)
	}
	a.mu.Unlock()
	if closed {
		letGo()
	}
}

// HasRoom reports whether as much could be charged at the moment.
func (a *Account) HasRoom(n int64) bool {
	if !a.Try(n) {
		return false
	}
	a.Release(n)
	return true
}

// Room is about how much more the query could charge at the moment.
func (a *Account) Room() int64 {
	if a = a.Query(); a == nil {
		return math.MaxInt64
	}
	return max(0, a.share-a.Held()) + max(0, a.budget.capacity()-a.budget.taken.Load())
}

// AtOnce returns how many things of so many bytes to do at the same time, one at least. They get half of the Room.
func (a *Account) AtOnce(most int, each int64) int {
	return int(max(1, min(a.Room()/2/each, int64(most))))
}

// Plentiful reports whether a query may keep what it can read again. That gets half as much as Spare allows, so
// that it does not stand in the way of reading ahead.
func (a *Account) Plentiful() bool {
	if a = a.Query(); a == nil {
		return true
	}
	b, held := a.budget, a.Held()
	return (held <= a.share/4 || b.taken.Load()+min(held, a.share) <= b.capacity()/4) && !b.tight()
}

// Share is what the query may hold however much the others do; 0: there is no bound.
func (a *Account) Share() int64 {
	if a == nil {
		return 0
	}
	return a.budget.share
}

// Try is Charge for what a query can do without.
func (a *Account) Try(n int64) bool { return a.try(n, false) }

// Spare is Try for what only makes a query quicker, such as reading ahead or several things at the same time. It
// leaves half of the share, and half of what all queries have beyond, to what they cannot do without.
func (a *Account) Spare(n int64) bool { return a.try(n, true) }

func (a *Account) try(n int64, spare bool) bool {
	if a == nil || n <= 0 {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.closed: // what is left of the query ends as well
		return true
	case a.parent != nil:
		if !a.parent.try(a.ofRest(n), spare) {
			return false
		}
	case spare && !a.canSpare(n), !a.light && a.ofRest(n) > 0 && a.budget.overfull(), !a.budget.take(a.ofRest(n)):
		return false
	}
	a.add(n)
	return true
}

// canSpare is the rule of Spare, for the account of a query. The caller holds mu.
func (a *Account) canSpare(n int64) bool {
	b := a.budget
	return (a.held+n <= a.share/2 || b.taken.Load()+n <= b.capacity()/2) && !b.tight()
}

// Release gives back what was charged to the same account.
func (a *Account) Release(n int64) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	n = min(n, a.held) // close has given everything back
	beyond := -a.ofRest(-n)
	if a.parent == nil {
		a.budget.taken.Add(-beyond)
	}
	a.add(-n)
	a.parent.Release(beyond)
}

// Held returns what counts.
func (a *Account) Held() int64 {
	if a == nil {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held
}

// close gives back what is held, and has nothing counted any more.
func (a *Account) close() {
	if a.parent == nil {
		a.ReleaseParts(func(any) bool { return true })
	}
	a.mu.Lock()
	held := a.letGo
	a.closed, a.letGo = true, nil
	a.mu.Unlock()
	for _, letGo := range held {
		letGo()
	}
	a.Release(a.Held())
}

// ofRest is how much of n more bytes, or fewer, lies beyond the share. The caller holds mu.
func (a *Account) ofRest(n int64) int64 { return max(0, a.held+n-a.share) - max(0, a.held-a.share) }

// add notes n more bytes, or fewer. The caller holds mu.
func (a *Account) add(n int64) {
	if a.light {
		a.budget.light.Add(a.ofRest(n))
	}
	a.held += n
}

// FullError says that queries hold as much as they may.
type FullError struct {
	key       string
	max       setting.Bytes
	wanted    int64 // what would have been taken beside the shares
	tentative bool
}

func (e *FullError) Error() string {
	return fmt.Sprintf("queries hold all of the %s that they may take together (%s): ask for less time, or for fewer traces or attributes, or try again when others have ended", e.max, e.key)
}

// HTTPStatus is that of a process which has too much to do.
func (e *FullError) HTTPStatus() int { return http.StatusServiceUnavailable }
