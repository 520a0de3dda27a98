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

// History has the rules and the limits that the compactor applies to a tenant. It is stored, so that the delay of a
// shorter retention survives restarts, so that a key that is not set shortens nothing, and so that other processes
// know what applies.
type History struct {
	Current Rules `json:"current"`
	// Earlier has replaced rules that keep some data longer than their successors, oldest first.
	Earlier []Replaced     `json:"earlier,omitempty"`
	Limits  map[Name]Limit `json:"limits,omitempty"`
}

// Replaced is a list of rules that is no longer configured.
type Replaced struct {
	Rules
	At time.Time `json:"replaced_at"` // by the later of the store's and the machine's clock
}

// IsHeld reports whether the rules went missing, and were not replaced by a setting. Their delay has not begun then.
func (r *Replaced) IsHeld() bool { return r.From != 0 }

// KeepAll returns the History to use in place of a damaged one: nothing is removed until the delay is over.
func KeepAll() History {
	return History{Current: Rules{List: []Rule{{Query: "{}", Retention: Forever, Share: All}}, From: Unset}}
}

// maxEarlier bounds History.Earlier, and with it the number of queries.
const maxEarlier = 3

// With is the part of Apply that concerns the rules. Earlier rules stay in the result for delay, which begins when
// rules come from a source that is as specific as theirs.
func (h History) With(rules Rules, byDefault time.Duration, now time.Time, delay time.Duration) (next History, changed bool) {
	next = History{Current: rules, Earlier: slices.Clone(h.Earlier), Limits: h.Limits}
	if changed = !h.Current.Equal(&rules); changed {
		next.Earlier = append(next.Earlier, Replaced{h.Current, now})
	}
	var heldFrom Source
	for i := range next.Earlier {
		r := &next.Earlier[i]
		if r.IsHeld() && r.From <= max(rules.From, Unset) {
			r.From = 0
			r.At = now
			changed = true
		}
		heldFrom = max(heldFrom, r.From)
	}
	next.Earlier = slices.DeleteFunc(next.Earlier, func(r Replaced) bool {
		return !r.IsHeld() && now.Sub(r.At) >= delay || !MayShorten(&r.Rules, &rules, byDefault)
	})
	if len(next.Earlier) > maxEarlier { // one rule for the longest of their retentions replaces them all
		longest := next.Policy(byDefault).Longest()
		next.Earlier = []Replaced{{Rules{List: []Rule{{Query: "{}", Retention: longest, Share: All}}, From: heldFrom}, now}}
	}
	return next, changed || len(next.Earlier) != len(h.Earlier)
}

// Merge returns the History of a tenant that has got the blocks of another store, whose History is from. What
// keeps less than either waits for the delay, or is held, as after any change.
func (h History) Merge(from History, now time.Time) History {
	h = h.withSources()
	from = from.withSources()
	for _, r := range append(from.Earlier, Replaced{Rules: from.Current}) {
		isSame := func(own Replaced) bool { return own.Equal(&r.Rules) }
		if !h.Current.Equal(&r.Rules) && !slices.ContainsFunc(h.Earlier, isSame) {
			h.Earlier = append(h.Earlier, Replaced{r.Rules, now})
		}
	}
	for name, l := range from.Limits {
		if own := h.Limits[name]; !own.IsZero() && l.Value() > own.Value() {
			h.Limits[name] = l.With(own.Configured, now, Forever)
		}
	}
	if h.Limits[Spans].IsZero() || from.Limits[Spans].IsZero() { // the compactor infers it from the blocks
		delete(h.Limits, Spans)
	}
	return h
}

// Policy returns what applies now. byDefault is the configured retention, which applies unless a longer one is recorded.
func (h *History) Policy(byDefault time.Duration) *Policy {
	p := &Policy{max(byDefault, time.Duration(h.Limits[Spans].Value())), []Rules{h.Current}}
	for _, r := range h.Earlier {
		p.Lists = append(p.Lists, r.Rules)
	}
	return p
}

// PendingUntil returns when the configured rules and limits take full effect, apart from what is held. ok is false if
// they already have.
func (h *History) PendingUntil(delay time.Duration) (at time.Time, ok bool) {
	var replaced []time.Time
	for _, r := range h.Earlier {
		if !r.IsHeld() {
			replaced = append(replaced, r.At)
		}
	}
	for _, l := range h.Limits {
		if l.IsPending() {
			replaced = append(replaced, l.ReplacedAt)
		}
	}
	if len(replaced) == 0 {
		return at, false
	}
	return slices.MaxFunc(replaced, time.Time.Compare).Add(delay), true
}

// storedHistory is the JSON object in the store, for a History or a LastSet.
type storedHistory struct {
	Format  int             `json:"format"`
	History json.RawMessage `json:"history"`
	CRC     uint32          `json:"crc32c"` // of History
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func historyDoc(id tenant.ID) document.Doc[History] {
	return document.Doc[History]{
		Key:    Key(id),
		Encode: func(h History) ([]byte, error) { return encode(h) },
		Decode: func(b []byte) (h History, err error) { err = decode(Key(id), b, &h); return h, err },
	}
}

func decode(key string, b []byte, to any) error {
	var s storedHistory
	if json.Unmarshal(b, &s) == nil && s.Format > historyFormat {
		return fmt.Errorf("%s has format %d, which needs a later version of Clew", key, s.Format)
	}
	if s.Format != historyFormat || crc32.Checksum(s.History, castagnoli) != s.CRC || json.Unmarshal(s.History, to) != nil {
		return fmt.Errorf("%s: %w", key, ErrDamaged)
	}
	return nil
}

func encode(record any) ([]byte, error) {
	b, err := json.Marshal(record)
	if err != nil {
		return nil, err
	}
	return json.Marshal(storedHistory{historyFormat, b, crc32.Checksum(b, castagnoli)})
}

// Read returns a tenant's History. It is empty if no compactor has recorded one.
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
	b, err := encode(h)
	if err == nil {
		err = store.Put(ctx, Key(id), b)
	}
	if err != nil {
		return fmt.Errorf("record the retention rules in effect: %w", err)
	}
	return nil
}
