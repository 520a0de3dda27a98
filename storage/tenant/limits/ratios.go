package limits

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

// A sampling ratio applies from when it was set, so the store has the history of each tenant that has ever had one.
// Processes weigh by that history and not by their own settings, so they agree while a change spreads among them.

// RatioRole says what a Source does with the histories of sampling ratios.
type RatioRole uint8

const (
	// IgnoresRatios applies the configured ratios to all spans. It is for processes that weigh none.
	IgnoresRatios RatioRole = iota
	// FollowsRatios changes no history, because such a process may lack the settings. It only begins a missing one.
	FollowsRatios
	// RecordsRatios adds the changes of its settings to the history.
	RecordsRatios
)

const (
	ratiosFormat = 1
	// maxEarlierRatios bounds the earlier periods and their ratios together, because every block stores them.
	maxEarlierRatios = 2000
)

// ratioHistory is the stored object; see storage/FORMAT.md. It is not modified.
type ratioHistory struct {
	Format  int                   `json:"format"`
	Current map[string]float64    `json:"current,omitempty"`
	Earlier []derived.RatioPeriod `json:"earlier,omitempty"`
}

// ratioState is what a process knows of a tenant's ratios.
type ratioState struct {
	history *ratioHistory // nil until the store was asked

	configured map[string]float64
	since      time.Time // when they were configured
	// unrecorded is set until the history was compared with configured. That happens only once, or processes with
	// different settings would undo each other's changes without end.
	unrecorded bool
}

func (h *ratioHistory) isEmpty() bool { return len(h.Current)+len(h.Earlier) == 0 }

// with returns the history after some ratios were set at a time.
func (h *ratioHistory) with(ratios map[string]float64, at time.Time) *ratioHistory {
	until := at.UnixMilli()
	if n := len(h.Earlier); n > 0 && until <= h.Earlier[n-1].Until { // another process has had other settings since
		until = max(time.Now().UnixMilli(), h.Earlier[n-1].Until+1)
	}
	earlier := append(slices.Clip(h.Earlier), derived.RatioPeriod{Until: until, Ratios: h.Current})
	room := maxEarlierRatios
	for i, p := range slices.Backward(earlier) {
		if room -= 1 + len(p.Ratios); room < 0 {
			earlier = earlier[i+1:]
			break
		}
	}
	return &ratioHistory{Format: ratiosFormat, Current: ratios, Earlier: earlier}
}

// ratiosDoc describes a tenant's object. A missing one has the value nil.
func ratiosDoc(id tenant.ID) document.Doc[*ratioHistory] {
	key := string(id) + "/state/sampling_ratios"
	return document.Doc[*ratioHistory]{
		Key: key,
		Encode: func(h *ratioHistory) ([]byte, error) {
			b, err := json.Marshal(h)
			return backend.Seal(b), err
		},
		Decode: func(b []byte) (*ratioHistory, error) {
			h := new(ratioHistory)
			if json.Unmarshal(b, h) == nil && h.Format > ratiosFormat {
				return nil, fmt.Errorf("%s has format %d, which needs a later version of Clew", key, h.Format)
			}
			_, invalid := derived.Compile(derived.Config{SamplingRatios: h.Current, EarlierRatios: h.Earlier})
			if !backend.Sealed(b) || h.Format != ratiosFormat || invalid != nil {
				return nil, fmt.Errorf("%s is damaged: restore it, or delete it to apply the present sampling ratios to all spans", key)
			}
			return h, nil
		},
	}
}

// weighBy replaces the configured ratios by those of a history, which may be nil.
func (l *Limits) weighBy(h *ratioHistory) {
	if h == nil || h.isEmpty() && len(l.derived.Config().SamplingRatios) == 0 {
		return
	}
	l.derived, _ = l.derived.WithRatios(h.Current, h.Earlier) // both parts were checked
	l.companion = l.forCompanion()
}

// noteRatios records the ratios that a tenant's settings have at a time. The caller holds mu.
func (s *Source) noteRatios(e *entry, configured map[string]float64, at time.Time) {
	if s.opts.Ratios == IgnoresRatios || e.limits.Load() != nil && maps.Equal(configured, e.ratios.configured) {
		return
	}
	e.ratios.configured, e.ratios.since, e.ratios.unrecorded = configured, at, true
	if e.ratios.history != nil { // otherwise the first reload is still due
		e.changes.Add(1)
	}
}

// recordRatios brings a tenant's history up to date now. Run repeats what fails.
func (s *Source) recordRatios(ctx context.Context, id tenant.ID) {
	if s.opts.Ratios != IgnoresRatios {
		e := s.entry(id)
		s.refresh(ctx, e, e.stale)
	}
}

// reloadRatios reads a tenant's history, and adds a change of its settings. The caller holds e.loading. A tenant
// without ratios costs one request when it comes into use.
func (s *Source) reloadRatios(ctx context.Context, store backend.Store, e *entry) error {
	s.mu.Lock()
	known := e.ratios
	s.mu.Unlock()
	if !s.needsRatios(&known) {
		return nil
	}
	written := false
	stored, err := ratiosDoc(e.id).Update(ctx, store, func(h *ratioHistory) (next *ratioHistory, changed bool, err error) {
		switch {
		case h == nil:
			next, err = s.firstRatios(ctx, e, &known)
			written = err == nil && !next.isEmpty()
		case known.unrecorded && s.opts.Ratios == RecordsRatios && !maps.Equal(h.Current, known.configured):
			next, written = h.with(known.configured, known.since), true
		default:
			next, written = h, false
		}
		return next, written, err
	})
	if err != nil {
		return fmt.Errorf("update the history of sampling ratios: %w", err)
	}
	s.mu.Lock()
	e.ratios.history, s.histories[e.id] = stored.Value, stored.Value
	if stored.Value.isEmpty() {
		delete(s.histories, e.id)
	}
	e.ratios.unrecorded = !maps.Equal(e.ratios.configured, known.configured)
	if !reflect.DeepEqual(stored.Value, known.history) {
		s.compute(e, time.Now())
	}
	s.mu.Unlock()
	if written && s.opts.Notify != nil {
		s.opts.Notify(e.id)
	}
	return nil
}

// needsRatios reports whether the store may have a history that matters to a tenant.
func (s *Source) needsRatios(known *ratioState) bool {
	return s.opts.Ratios != IgnoresRatios && (known.history == nil || !known.history.isEmpty() || len(known.configured) > 0)
}

// firstRatios returns the history of a tenant that has none in the store. Its ratios apply to all spans, as they have
// in earlier releases, unless the tenant is known to have had none.
func (s *Source) firstRatios(ctx context.Context, e *entry, known *ratioState) (h *ratioHistory, err error) {
	hadNone := known.history != nil && known.history.isEmpty()
	if known.history == nil && len(known.configured) > 0 {
		if hadNone, err = s.countedWithoutRatios(ctx, e, known.since); err != nil {
			return nil, err
		}
	}
	if hadNone {
		return new(ratioHistory).with(known.configured, known.since), nil
	}
	return &ratioHistory{Format: ratiosFormat, Current: known.configured}, nil
}

// countedWithoutRatios reports whether a tenant's last blocks from before a time were counted without sampling
// ratios. One block would not do, because a compactor may lack the settings.
func (s *Source) countedWithoutRatios(ctx context.Context, e *entry, before time.Time) (bool, error) {
	const enough = 8
	without, _ := e.limits.Load().derived.WithRatios(nil, nil) // a part of a valid configuration is valid
	blocks, err := s.opts.Store.Folders(ctx, string(e.id)+"/blocks/")
	if err != nil {
		return false, err
	}
	seen := 0
	for i := len(blocks) - 1; i >= 0 && seen < enough; i-- {
		id, err := ulid.ParseStrict(blocks[i])
		if err != nil || id.Timestamp().After(before) {
			continue
		}
		raw, _, err := s.opts.Store.Read(ctx, backend.BlockPrefix(e.id, id)+block.MetaObject, "")
		if err != nil && !errors.Is(err, backend.ErrNotFound) {
			return false, err
		}
		m, err := block.ParseMeta(raw)
		if err != nil { // it is unfinished or damaged
			continue
		}
		if ids := strings.Split(m.Rules, "/"); len(ids) < 2 || ids[1] != without.WeightsID() {
			return false, nil
		}
		seen++
	}
	return seen > 0, nil
}
