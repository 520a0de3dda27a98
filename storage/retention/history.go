package retention

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

// Key returns the key of a tenant's History.
func Key(id tenant.ID) string { return string(id) + "/retention.json" }

// historyFormat is the version of the stored form.
const historyFormat = 1

// ErrDamaged reports that the stored History cannot be decoded.
var ErrDamaged = errors.New("the object is damaged")

// History has the rules that the compactor applies to a tenant. It is stored, so that the delay of a
// shorter retention survives restarts, and so that other processes know the rules.
type History struct {
	Current Rules `json:"current"`
	// Earlier has replaced rules that keep some data longer than their successors, oldest first.
	Earlier []Replaced `json:"earlier,omitempty"`
}

// Replaced is a list of rules that is no longer configured.
type Replaced struct {
	Rules
	At time.Time `json:"replaced_at"` // by the later of the store's and the machine's clock
}

// KeepAll returns the History to use in place of a damaged one: nothing is removed until the delay is over.
func KeepAll() History {
	return History{Current: Rules{List: []Rule{{Query: "{}", Retention: Forever, Share: All}}}}
}

// maxEarlier bounds History.Earlier, and with it the number of queries.
const maxEarlier = 3

// With returns the History after the rules were configured. Earlier rules stay in it for delay. changed is
// false if the result equals h.
func (h History) With(rules Rules, byDefault time.Duration, now time.Time, delay time.Duration) (next History, changed bool) {
	next = History{Current: rules, Earlier: slices.Clone(h.Earlier)}
	if changed = !h.Current.Equal(&rules); changed {
		next.Earlier = append(next.Earlier, Replaced{h.Current, now})
	}
	next.Earlier = slices.DeleteFunc(next.Earlier, func(r Replaced) bool {
		return now.Sub(r.At) >= delay || !MayShorten(&r.Rules, &rules, byDefault)
	})
	if len(next.Earlier) > maxEarlier { // one rule for the longest of their retentions replaces them all
		longest := next.Policy(byDefault).Longest()
		next.Earlier = []Replaced{{Rules{List: []Rule{{Query: "{}", Retention: longest, Share: All}}}, now}}
	}
	return next, changed || len(next.Earlier) != len(h.Earlier)
}

// Policy returns what applies now.
func (h *History) Policy(byDefault time.Duration) *Policy {
	p := &Policy{byDefault, []Rules{h.Current}}
	for _, r := range h.Earlier {
		p.Lists = append(p.Lists, r.Rules)
	}
	return p
}

// PendingUntil returns when the current rules take full effect. ok is false if they already have.
func (h *History) PendingUntil(delay time.Duration) (at time.Time, ok bool) {
	if len(h.Earlier) == 0 {
		return at, false
	}
	return h.Earlier[len(h.Earlier)-1].At.Add(delay), true
}

// storedHistory is the JSON object in the store.
type storedHistory struct {
	Format  int             `json:"format"`
	History json.RawMessage `json:"history"`
	CRC     uint32          `json:"crc32c"` // of History
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func historyDoc(id tenant.ID) document.Doc[History] {
	decode := func(b []byte) (History, error) { return decodeHistory(Key(id), b) }
	return document.Doc[History]{Key: Key(id), Encode: encodeHistory, Decode: decode}
}

func decodeHistory(key string, b []byte) (h History, err error) {
	var s storedHistory
	if json.Unmarshal(b, &s) == nil && s.Format > historyFormat {
		return h, fmt.Errorf("%s has format %d, which needs a later version of Clew", key, s.Format)
	}
	if s.Format != historyFormat || crc32.Checksum(s.History, castagnoli) != s.CRC || json.Unmarshal(s.History, &h) != nil {
		return History{}, fmt.Errorf("%s: %w", key, ErrDamaged)
	}
	return h, nil
}

func encodeHistory(h History) ([]byte, error) {
	b, err := json.Marshal(&h)
	if err != nil {
		return nil, err
	}
	return json.Marshal(storedHistory{historyFormat, b, crc32.Checksum(b, castagnoli)})
}

// Read returns a tenant's History. It is empty if the tenant never had rules.
func Read(ctx context.Context, store backend.Store, id tenant.ID) (History, error) {
	v, err := historyDoc(id).Read(ctx, store)
	if err != nil {
		return History{}, fmt.Errorf("read the retention rules in effect: %w", err)
	}
	return v.Value, nil
}

// Update changes a tenant's History atomically, and returns the result. If the History is damaged, Update
// calls damaged and continues with KeepAll.
func Update(ctx context.Context, store backend.Store, id tenant.ID, change func(History) (next History, changed bool), damaged func(error)) (History, error) {
	doc := historyDoc(id)
	doc.Recover = func(err error) (History, bool) {
		if !errors.Is(err, ErrDamaged) {
			return History{}, false
		}
		damaged(err)
		return KeepAll(), true
	}
	v, err := doc.Update(ctx, store, func(h History) (History, bool, error) {
		next, changed := change(h)
		return next, changed, nil
	})
	if err != nil {
		return History{}, fmt.Errorf("record the retention rules in effect: %w", err)
	}
	return v.Value, nil
}

// Write replaces a tenant's History unconditionally. No compactor may be running on the store.
func Write(ctx context.Context, store backend.Store, id tenant.ID, h *History) error {
	b, err := encodeHistory(*h)
	if err == nil {
		err = store.Put(ctx, Key(id), b)
	}
	if err != nil {
		return fmt.Errorf("record the retention rules in effect: %w", err)
	}
	return nil
}
