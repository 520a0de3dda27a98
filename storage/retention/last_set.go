package retention

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

// LastSetKey is the object that has a store's LastSet.
const LastSetKey = "~retention"

// LastSet has the retentions of spans that were last set for a store. It protects the tenants whose History does not
// have them: new tenants, imported ones, and those whose History an earlier release has rewritten.
type LastSet struct {
	General time.Duration               `json:"general,omitempty"` // 0 if it was never set
	Tenants map[tenant.ID]time.Duration `json:"tenants,omitempty"`
}

// Of returns the retention of a tenant. It is zero if none was ever set.
func (s LastSet) Of(id tenant.ID) Setting {
	if own, ok := s.Tenants[id.Owner()]; ok {
		return Setting{int64(own), OfTenant}
	}
	if s.General > 0 {
		return Setting{int64(s.General), General}
	}
	return Setting{}
}

// Longest returns the longest retention of any tenant, or 0.
func (s LastSet) Longest() time.Duration {
	longest := s.General
	for _, own := range s.Tenants {
		longest = max(longest, own)
	}
	return longest
}

// With returns s with the values that a configuration sets. The entry of a tenant that it lacks stays while that is
// longer than the general retention.
func (s LastSet) With(set LastSet) LastSet {
	out := LastSet{General: s.General, Tenants: map[tenant.ID]time.Duration{}}
	if set.General > 0 {
		out.General = set.General
	}
	for id, own := range s.Tenants {
		if own > out.General {
			out.Tenants[id] = own
		}
	}
	maps.Copy(out.Tenants, set.Tenants)
	return out
}

// Raised returns s with at least some retention for a tenant.
func (s LastSet) Raised(id tenant.ID, to Setting) LastSet {
	switch old := s.Of(id); {
	case to.From == Unset, to.Value <= old.Value:
		return s
	case to.From == General && old.From != OfTenant:
		return s.With(LastSet{General: time.Duration(to.Value)})
	}
	return s.With(LastSet{Tenants: map[tenant.ID]time.Duration{id: time.Duration(to.Value)}})
}

// UpdateLastSet changes a store's LastSet atomically, and returns the result. A damaged one counts as empty.
func UpdateLastSet(ctx context.Context, store backend.Store, change func(LastSet) LastSet) (LastSet, error) {
	doc := document.Doc[LastSet]{
		Key:     LastSetKey,
		Encode:  func(s LastSet) ([]byte, error) { return encode(s) },
		Decode:  func(b []byte) (s LastSet, err error) { err = decode(LastSetKey, b, &s); return s, err },
		Recover: func(err error) (LastSet, bool) { return LastSet{}, errors.Is(err, ErrDamaged) },
	}
	v, err := doc.Update(ctx, store, func(old LastSet) (LastSet, bool, error) {
		next := change(old)
		return next, next.General != old.General || !maps.Equal(next.Tenants, old.Tenants), nil
	})
	if err != nil {
		return LastSet{}, fmt.Errorf("record the retention that is set: %w", err)
	}
	return v.Value, nil
}
