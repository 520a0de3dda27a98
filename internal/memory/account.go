package memory

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"sync"

	"github.com/clewtrace/clew/internal/setting"
)

// Account tracks the memory that a query, or one step of a query, holds. It is safe for concurrent use. A
// nil *Account tracks nothing.
type Account struct {
	parent *Account // set for a step; nil for a query
	budget *Budget
	share  int64 // guaranteed bytes; a step's share is charged to its parent

	light     bool // it started without waiting for a share
	tentative bool // it belongs to an attempt that Turns can retry

	mu      sync.Mutex
	held    int64
	closed  bool
	onClose []func() // see AtEnd
}

type accountKey struct{}

// With returns a context that carries the account.
func With(ctx context.Context, a *Account) context.Context {
	return context.WithValue(ctx, accountKey{}, a)
}

// Of returns the account in ctx, or nil.
func Of(ctx context.Context) *Account {
	a, _ := ctx.Value(accountKey{}).(*Account)
	return a
}

// Step returns a context for one step of a query. done releases everything that was charged to the step.
func Step(ctx context.Context) (_ context.Context, done func()) {
	parent := Of(ctx)
	if parent == nil {
		return ctx, func() {}
	}
	a := &Account{parent: parent, budget: parent.budget, tentative: parent.tentative}
	return With(ctx, a), a.close
}

// ReservedStep is like Step, but first reserves n bytes with Spare. ok is false if they are not available.
// Reserving keeps concurrent steps from all counting on the same free memory.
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

// Query returns the account of the whole query, for memory that outlives the step.
func (a *Account) Query() *Account {
	for a != nil && a.parent != nil {
		a = a.parent
	}
	return a
}

// Charge accounts for n bytes that are allocated or about to be. They stay charged until Release is called
// or the query or step ends. If Charge fails, nothing is charged, and the caller must drop the memory.
func (a *Account) Charge(n int64) error {
	if a.Try(n) {
		return nil
	}
	return a.budget.full(n, a.tentative)
}

// Keep is like Charge, but for an answer that is already in memory. Only other answers can make it fail.
// Running queries cannot, because they end soon and get no more memory until then.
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

// Grown is like Charge, but for memory that is already allocated and cannot be freed before the query or
// step ends. The bytes are charged even if it returns an error, so that others are not granted the same
// memory.
func (a *Account) Grown(n int64) error {
	err := a.Charge(n)
	if err != nil {
		a.inherit(n)
	}
	return err
}

// inherit charges memory that is already allocated, even if that exceeds the budget.
func (a *Account) inherit(n int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.closed:
		return
	case a.parent != nil:
		a.parent.inherit(a.beyondShare(n))
	default:
		a.budget.taken.Add(a.beyondShare(n))
	}
	a.add(n)
}

// AtEnd registers a function to call when the step or query ends, or calls it immediately if it has ended.
// An object that outlives the account uses it to drop the memory that was charged here. A nil *Account
// never ends.
func (a *Account) AtEnd(onClose func()) {
	if a == nil {
		return
	}
	a.mu.Lock()
	closed := a.closed
	if !closed {
		a.onClose = append(a.onClose, onClose)
	}
	a.mu.Unlock()
	if closed {
		onClose()
	}
}

// HasRoom reports whether n bytes could be charged now.
func (a *Account) HasRoom(n int64) bool {
	if !a.Try(n) {
		return false
	}
	a.Release(n)
	return true
}

// Room estimates how many more bytes the query could charge now.
func (a *Account) Room() int64 {
	if a = a.Query(); a == nil {
		return math.MaxInt64
	}
	return max(0, a.share-a.Held()) + max(0, a.budget.capacity()-a.budget.taken.Load())
}

// AtOnce returns how many tasks of each bytes to run concurrently, from 1 to most. Together they get half
// of Room.
func (a *Account) AtOnce(most int, each int64) int {
	return int(max(1, min(a.Room()/2/each, int64(most))))
}

// Plentiful reports whether a query has enough memory to cache data that it could read again. The
// threshold is half of Spare's, so that caching does not crowd out prefetching.
func (a *Account) Plentiful() bool {
	if a = a.Query(); a == nil {
		return true
	}
	b, held := a.budget, a.Held()
	return (held <= a.share/4 || b.taken.Load()+min(held, a.share) <= b.capacity()/4) && !b.tight()
}

// Share returns the bytes that are guaranteed to a query regardless of other queries. 0 means that there
// is no budget.
func (a *Account) Share() int64 {
	if a == nil {
		return 0
	}
	return a.budget.share
}

// Try is like Charge, but for optional memory. It reports whether the bytes were charged.
func (a *Account) Try(n int64) bool { return a.try(n, false) }

// Spare is like Try, but for memory that only speeds a query up, such as for prefetching or concurrency.
// It leaves half of the share and half of the common pool for memory that queries require.
func (a *Account) Spare(n int64) bool { return a.try(n, true) }

func (a *Account) try(n int64, spare bool) bool {
	if a == nil || n <= 0 {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.closed: // the rest of the query is ending too
		return true
	case a.parent != nil:
		if !a.parent.try(a.beyondShare(n), spare) {
			return false
		}
	case spare && !a.canSpare(n), !a.light && a.beyondShare(n) > 0 && a.budget.overfull(), !a.budget.take(a.beyondShare(n)):
		return false
	}
	a.add(n)
	return true
}

// canSpare applies the rule of Spare to a query's account. The caller holds mu.
func (a *Account) canSpare(n int64) bool {
	b := a.budget
	return (a.held+n <= a.share/2 || b.taken.Load()+n <= b.capacity()/2) && !b.tight()
}

// Release returns n bytes that were charged to this account.
func (a *Account) Release(n int64) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	n = min(n, a.held) // close may already have released everything
	beyond := -a.beyondShare(-n)
	if a.parent == nil {
		a.budget.taken.Add(-beyond)
	}
	a.add(-n)
	a.parent.Release(beyond)
}

// Held returns the bytes that are currently charged.
func (a *Account) Held() int64 {
	if a == nil {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held
}

// close releases everything that the account holds. Later charges are ignored.
func (a *Account) close() {
	if a.parent == nil {
		a.ReleaseParts(func(any) bool { return true })
	}
	a.mu.Lock()
	held := a.onClose
	a.closed, a.onClose = true, nil
	a.mu.Unlock()
	for _, onClose := range held {
		onClose()
	}
	a.Release(a.Held())
}

// beyondShare returns how much of a change by n bytes falls beyond the share. n may be negative. The caller
// holds mu.
func (a *Account) beyondShare(n int64) int64 {
	return max(0, a.held+n-a.share) - max(0, a.held-a.share)
}

// add records a change by n bytes, which may be negative. The caller holds mu.
func (a *Account) add(n int64) {
	if a.light {
		a.budget.light.Add(a.beyondShare(n))
	}
	a.held += n
}

// FullError reports that the memory budget for queries is exhausted.
type FullError struct {
	key       string
	max       setting.Bytes
	wanted    int64 // the pool usage that the failed charge would have caused
	tentative bool
}

func (e *FullError) Error() string {
	return fmt.Sprintf("queries have used up their shared memory budget of %s (%s): use a shorter time range, request fewer traces or attributes, or retry when other queries have finished", e.max, e.key)
}

// HTTPStatus returns 503, because the process is overloaded.
func (e *FullError) HTTPStatus() int { return http.StatusServiceUnavailable }
