package remotewrite

import (
	"slices"

	"github.com/clewtrace/clew/internal/mask"
	"github.com/clewtrace/clew/storage/rollups"
)

// A stored ledger may have counted calls under other names than they get now: span names instead of operations, or
// names that were not masked. Its entries are then evicted. An overflow holds their recent calls until the entries with
// the new names inherit them, so none counts twice, and late spans still count.

// retire evicts some entries.
func (l *ledger) retire(selects func(*entry) bool) {
	for level := ownSeries; level < sharedOverflow; level++ {
		retired := map[*entry]bool{}
		for _, e := range slices.Clone(l.entries) {
			if e.level == level && selects(e) {
				l.release(e)
				l.evict(e)
				retired[e] = true
			}
		}
		l.entries = slices.DeleteFunc(l.entries, func(e *entry) bool { return retired[e] })
	}
}

// switchToOperations changes the options of a ledger that has counted by span names.
func (l *ledger) switchToOperations() {
	l.retire(func(e *entry) bool { return e.subject == rollups.Operations && e.level == ownSeries })
	l.options |= operationAsName
}

// retireUnmasked evicts the entries whose names must not be sent. They get no stale marker, which would have those names.
// attributes are the labels that the tenant has asked for.
func (l *ledger) retireUnmasked(attributes []string) {
	isUnmasked := func(own label) bool {
		return !slices.Contains(attributes, own.name) && mask.Text(own.value) != own.value
	}
	l.retire(func(e *entry) bool { return slices.ContainsFunc(e.labels, isUnmasked) })
	l.evicted = nil
}
