package ruler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/frontend/ruler/late"
	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	dutyName     = "rules"
	stateVersion = 1
	// stateAge is how long a frontend caches the state of a tenant that another one evaluates.
	stateAge = 2 * time.Second
)

// state holds the evaluation state of a tenant's rules and objectives. It is stored as CBOR, so fields must
// keep their names and types. The values that it points to are immutable.
type state struct {
	Rules   map[string]*ruleState        // by rulefile.Rule.Key, or burnRule.key
	Ledgers map[string]*objective.Ledger // by Indicator.Key
	// Resolved lists recently resolved alerts that Alertmanager may still consider firing, oldest first.
	Resolved []alert
	// History lists resolved alerts, oldest first. It is replaced, never modified.
	History []pastAlert `cbor:",omitempty"`
	// Retention and MaxAlerts are the records of the keys of ruler.history. 0.6.0 drops them.
	Retention, MaxAlerts retention.Limit `cbor:",omitzero"`
	// HadFiles is set once the tenant has had objectives while ruler.path was set. 0.6.0 drops it.
	HadFiles bool `cbor:",omitempty"`
	// Deletions has the IDs of the deletions that were applied, and is replaced like History. DeletedAt is the time
	// of the latest.
	Deletions []string  `cbor:",omitempty"`
	DeletedAt time.Time `cbor:",omitzero"`
	// Vanished has the warnings about the names of rules that have no calls, by vanishedKey. It is replaced
	// like History.
	Vanished map[string]string `cbor:",omitempty"`
	// NamedBy has the results of vanished.Watch.NamedBy in the same way. 0.6.0 drops it.
	NamedBy map[string]string `cbor:",omitempty"`
	// Blind says whether the requests that rules watch cannot fail, by failuresOf.key. It is replaced like History. 0.6.0 drops it.
	Blind map[string]bool `cbor:",omitempty"`
	// Tally and Late, by rulefile.Rule.Key, show what late spans change. 0.6.0 drops both.
	Tally *late.Tally             `cbor:",omitempty"`
	Late  map[string]*late.Record `cbor:",omitempty"`
	// Recorded is the progress of remote write, by source.key. It is set only for loading and saving.
	Recorded map[string]recordedState `cbor:",omitempty"`
}

// ruleState is the result of the evaluations of one rule.
type ruleState struct {
	Evaluated time.Time // the last attempt
	Took      time.Duration
	Error     string // of the last attempt
	// Omission says what the last complete answer has left out for good. 0.6.0 drops it.
	Omission string `cbor:",omitempty"`
	// Good is the last evaluation time that had a complete answer.
	Good   time.Time
	Alerts []alert // pending and firing, sorted by labels
	// Lapsed is set if the rule was not evaluated for so long that Alertmanager has expired its Alerts. They
	// are not sent until an evaluation confirms them, so that nobody is paged for something that is long over.
	Lapsed bool
	// Failing is the alert about the rule itself, while it has an Error.
	Failing []alert
	// Definition is that of an alerting rule, and Former has what mutes saw of it before its edits. 0.6.0 drops both.
	Definition *definition        `cbor:",omitempty"`
	Former     []receivers.Former `cbor:",omitempty"`
	// labelledAt is when the rule was added, or got its name and labels. Only the next evaluation needs it, so it is not stored.
	labelledAt time.Time
}

func newState() *state {
	return &state{Rules: map[string]*ruleState{}, Ledgers: map[string]*objective.Ledger{}, Late: map[string]*late.Record{}}
}

func (s *state) clone() *state {
	return &state{Rules: maps.Clone(s.Rules), Ledgers: maps.Clone(s.Ledgers), Resolved: slices.Clone(s.Resolved), History: s.History, Deletions: s.Deletions, DeletedAt: s.DeletedAt,
		Vanished: s.Vanished, NamedBy: s.NamedBy, Blind: s.Blind, Retention: s.Retention, MaxAlerts: s.MaxAlerts, HadFiles: s.HadFiles, Tally: s.Tally, Late: maps.Clone(s.Late)}
}

// rule returns the state of a rule, which is empty if it was never evaluated.
func (s *state) rule(key string) ruleState {
	if rs := s.Rules[key]; rs != nil {
		return *rs
	}
	return ruleState{}
}

// problem says why a rule is not healthy, or is empty.
func (s *state) problem(key string) string {
	rs := s.rule(key)
	if r := s.Late[key]; r != nil {
		return cmp.Or(rs.Error, rs.Omission, r.Error)
	}
	return cmp.Or(rs.Error, rs.Omission)
}

var (
	encoding, _ = cbor.EncOptions{Time: cbor.TimeRFC3339Nano}.EncMode() // the options are valid
	decoding, _ = cbor.DecOptions{UTF8: cbor.UTF8DecodeInvalid, MaxArrayElements: 1 << 22}.DecMode()
)

func loadState(ctx context.Context, from *duty.State) (*state, error) {
	data, version, err := from.Load(ctx, stateVersion)
	s := newState()
	if err != nil || version == 0 {
		return s, err
	}
	if err := decoding.Unmarshal(data, s); err != nil {
		return newState(), fmt.Errorf("state of the rules: %w: %w", duty.ErrDamaged, err)
	}
	return s, nil
}

// save stores the state with the progress of remote write. If that is too large, it leaves out the recorded
// series and the past of rules: alerts matter more than these after a restart.
func (s state) save(ctx context.Context, to *duty.State, recorded map[string]recordedState) error {
	s.Recorded = recorded
	write := func() error {
		data, err := encoding.Marshal(&s)
		if err != nil {
			return err
		}
		return to.Save(ctx, stateVersion, data)
	}
	if err := write(); !errors.Is(err, duty.ErrTooLarge) {
		return err
	}
	s.Late = nil
	for key, r := range recorded {
		r.Series = nil
		recorded[key] = r
	}
	return write()
}

// loaded is the cached state of a tenant that another process evaluates.
type loaded struct {
	mu    sync.Mutex // held while it is read
	state *state
	at    time.Time
}

// stateOf returns the state of a tenant, whichever process evaluates its rules. The caller must not modify it.
func (r *Ruler) stateOf(ctx context.Context, id tenant.ID) (*state, error) {
	if r.rulesOf(id) == noRules {
		return newState(), nil
	}
	r.mu.Lock()
	w, l := r.workers[id], r.states[id]
	if w == nil && l == nil {
		l = &loaded{}
		r.states[id] = l
	}
	r.mu.Unlock()
	if w != nil {
		return w.snapshot(), nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.at) >= stateAge {
		s, err := loadState(ctx, duty.NewState(r.o.Store, id, dutyName))
		if err != nil {
			return nil, err
		}
		l.state, l.at = s, time.Now()
	}
	return l.state, nil
}

// forgetStates clears the cached states.
func (r *Ruler) forgetStates() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.states)
}
