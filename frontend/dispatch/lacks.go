package dispatch

import (
	"errors"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// lacksOf returns the sources that a querier could not read and another one might. What the limits on time and memory
// have left out does not count, because all queriers have those.
func lacksOf(sources *storage.Completeness) (lacks []storage.FailedSource) {
	for _, f := range sources.Failed {
		if f.Kind == storage.FailureOther {
			lacks = append(lacks, f)
		}
	}
	return lacks
}

// An entry of commonLacks expires after commonFor. It has at most maxCommon entries.
const commonFor, maxCommon = 30 * time.Second, 10_000

// commonLacks caches the failures that all queriers share, such as a damaged block. A query that has only these failures
// is not retried on another querier, which would fail in the same way. It is safe for concurrent use.
type commonLacks struct {
	mu    sync.Mutex
	until map[uint64]time.Time // by lackKey
}

var lackSeed = maphash.MakeSeed()

func lackKey(id tenant.ID, f storage.FailedSource) uint64 {
	return maphash.Comparable(lackSeed, [...]string{string(id), f.Name, f.Reason})
}

func (c *commonLacks) add(id tenant.ID, lacks []storage.FailedSource) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.until == nil {
		c.until = map[uint64]time.Time{}
	}
	maps.DeleteFunc(c.until, func(_ uint64, until time.Time) bool { return now.After(until) })
	for _, f := range lacks[:min(len(lacks), maxCommon-len(c.until))] {
		c.until[lackKey(id, f)] = now.Add(commonFor)
	}
}

func (c *commonLacks) hasAll(id tenant.ID, lacks []storage.FailedSource) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	return !slices.ContainsFunc(lacks, func(f storage.FailedSource) bool { return now.After(c.until[lackKey(id, f)]) })
}

// changesPlan reports whether an error asks for the query to be divided in another way.
func changesPlan(err error) bool {
	return errors.Is(err, plan.ErrOtherManifest) || errors.Is(err, plan.ErrDifferingCopies) || errors.Is(err, errNoAgreement) || errors.As(err, new(*plan.TooMuchWorkError))
}
