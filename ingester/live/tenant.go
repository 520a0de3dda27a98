package live

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// tenantState holds the live spans of one tenant.
type tenantState struct {
	id   tenant.ID
	mu   sync.Mutex // serializes appends, keeps WAL and columns in order, and guards open, sizes and updates of view
	open *Head      // nil until the first append
	view atomic.Pointer[View]

	// hasNews is set if spans have arrived since announcedAt. mu guards both.
	hasNews     bool
	announcedAt time.Time

	sizes        traceSizes
	droppedKnown atomic.Bool // View.Dropped accounts for portions dropped before the start
	// flushedIn is the newest manifest version for which portions have entered the flush journal
	// since the start.
	flushedIn atomic.Uint64
}

func newTenantState(id tenant.ID) *tenantState {
	t := &tenantState{id: id}
	t.view.Store(&View{})
	return t
}

// change replaces the view. The caller holds mu.
func (t *tenantState) change(fn func(v *View)) {
	v := *t.view.Load()
	v.heads, v.staged = slices.Clone(v.heads), slices.Clone(v.staged)
	fn(&v)
	t.view.Store(&v)
}

// openHead returns the open head, making one if there is none. The caller holds mu.
func (t *tenantState) openHead() *Head {
	if t.open == nil {
		t.open = NewHead(t.id)
		t.change(func(v *View) { v.heads = append(v.heads, t.open) })
	}
	return t.open
}

// seal seals the open head and returns it, or nil if there is none. The caller holds mu.
func (t *tenantState) seal() *Head {
	h := t.open
	if h != nil {
		h.set.Seal()
		t.open = nil
		t.sizes.rotate()
	}
	return h
}

// replaceHead replaces a head with its staged block.
func (t *tenantState) replaceHead(h *Head, b *stagedBlock) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.change(func(v *View) {
		v.removeHead(h)
		v.staged = append(v.staged, b)
	})
}

// swapHead replaces one sealed head with others.
func (t *tenantState) swapHead(old *Head, with ...*Head) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.change(func(v *View) {
		at := slices.Index(v.heads, old)
		v.heads = slices.Replace(v.heads, at, at+1, with...)
	})
}

// removeHead removes a head that needs no block.
func (t *tenantState) removeHead(h *Head) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.change(func(v *View) { v.removeHead(h) })
}

// addStaged adds a block that was staged before the start.
func (t *tenantState) addStaged(b *stagedBlock) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.change(func(v *View) { v.staged = append(v.staged, b) })
}

// removeStaged removes a staged block whose spans are in a head again.
func (t *tenantState) removeStaged(b *stagedBlock) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.change(func(v *View) {
		v.staged = slices.DeleteFunc(v.staged, func(o *stagedBlock) bool { return o == b })
	})
}

// ServedAfterListed is how long a block that has entered the manifest is still served to queries that were
// planned with an older version. It exceeds the time for which queries may use that version. Otherwise
// every new block would force queries to plan again.
const ServedAfterListed = MaxManifestAge + time.Second

// expireStaged removes the staged blocks that have been in the manifest for ServedAfterListed. The caller
// holds mu.
func (t *tenantState) expireStaged(now time.Time) {
	old := func(b *stagedBlock) bool {
		return b.listedIn.Load() > 0 && now.Sub(b.listedAt) >= ServedAfterListed
	}
	if !slices.ContainsFunc(t.view.Load().staged, old) {
		return
	}
	t.change(func(v *View) {
		for _, b := range v.staged {
			if old(b) {
				v.Dropped = max(v.Dropped, b.listedIn.Load())
			}
		}
		v.staged = slices.DeleteFunc(v.staged, old)
	})
}

// raiseDropped records that spans were dropped because the given manifest version covers them.
func (t *tenantState) raiseDropped(version uint64) {
	if t.view.Load().Dropped >= version {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.change(func(v *View) { v.Dropped = max(v.Dropped, version) })
}

// learnDropped records a manifest version that was current at some time since the start.
func (t *tenantState) learnDropped(version uint64) {
	if !t.droppedKnown.Load() {
		t.raiseDropped(version)
		t.droppedKnown.Store(true)
	}
}

// MaxNamed limits how many unreadable items a query result lists.
const MaxNamed = 64

// nameQuarantined makes query results list a portion that cannot be decoded. The caller holds mu.
func (t *tenantState) nameQuarantined(f storage.FailedSource) {
	t.change(func(v *View) {
		if len(v.Quarantined) < MaxNamed {
			v.Quarantined = append(slices.Clip(v.Quarantined), f)
		}
	})
}
