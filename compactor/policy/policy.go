// Package policy tells which retention rules apply to a tenant.
//
// A tenant's policy consists of its configured retention rules, and of replaced rules that kept something
// longer. Those apply for Config.RetentionRulesDelay, so that a mistake can be corrected before it deletes
// anything. The tenant's owner records both in the store.
package policy

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
)

// warnOfRulesEvery is how often the log repeats that shorter rules are about to take effect.
const warnOfRulesEvery = time.Hour

// Keeper knows the rules of a tenant. It is safe for concurrent use.
type Keeper struct {
	*job.Tenant
	updating job.Lock                          // held while the history is read or written; it guards warned
	history  atomic.Pointer[retention.History] // as in the store, or nil if it must be read
	warned   time.Time
}

// New returns the Keeper of a tenant.
func New(t *job.Tenant) *Keeper { return &Keeper{Tenant: t, updating: make(job.Lock, 1)} }

// configured returns the rules as they are in the configuration.
func (k *Keeper) configured() retention.Rules {
	rules := k.Config.RulesOf(k.RulesFile.File(), k.ID.Owner())
	if k.ID.IsLogs() { // log records are judged whenever spans are, and leave no rollups
		return retention.Rules{List: rules}
	}
	return retention.Rules{List: rules, Rollups: k.Config.RollupRetentionOf(k.ID)}
}

// byDefault returns the retention of the traces that match no rule.
func (k *Keeper) byDefault() time.Duration { return retention.OrForever(k.Config.RetentionOf(k.ID)) }

// History returns the rules that were last known to apply. It sends no request.
func (k *Keeper) History() *retention.History {
	if h := k.history.Load(); h != nil {
		return h
	}
	return &retention.History{Current: k.configured()}
}

// Known is the policy of History. Nothing may be removed by it.
func (k *Keeper) Known() *retention.Policy { return k.History().Policy(k.byDefault()) }

// Current returns what applies now, and records a change of the rules.
func (k *Keeper) Current(ctx context.Context, s *manifest.State, clock storeclock.Reading) (*retention.Policy, error) {
	defer k.updating.Hold()()
	var h *retention.History
	var err error
	if k.Owned() && len(s.Blocks) > 0 {
		h, err = k.updateHistory(ctx, clock)
	}
	k.history.Store(h)
	if err != nil {
		return nil, err
	}
	k.reportPending(h)
	if h == nil && len(s.Blocks) > 0 { // only the owner knows which earlier rules apply
		h = &retention.History{Current: k.configured(), Earlier: []retention.Replaced{{Rules: retention.KeepAll().Current}}}
		return h.Policy(k.byDefault()), nil
	}
	return k.Known(), nil
}

// InEffect returns the policy that the tenant's owner has recorded. It returns nil while this compactor has
// other rules, because one of the two has not yet reloaded the file.
func (k *Keeper) InEffect(ctx context.Context, p *job.Pass) (*retention.Policy, error) {
	if k.Owned() {
		return p.Policy, nil
	}
	h, err := retention.Read(ctx, k.Store, k.ID)
	if errors.Is(err, retention.ErrDamaged) { // the owner writes it again
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	if _, differs := h.With(k.configured(), k.byDefault(), p.Now, retention.Forever); differs {
		return nil, nil
	}
	return h.Policy(k.byDefault()), nil
}

func (k *Keeper) updateHistory(ctx context.Context, clock storeclock.Reading) (*retention.History, error) {
	rules, byDefault, delay := k.configured(), k.byDefault(), k.Config.RetentionRulesDelay
	now := clock.Latest // when a delay begins
	switch {
	case delay == 0:
	case clock.Settled: // it ends by clock.Due
		delay += min(now.Sub(clock.Due), retention.Forever-delay)
	default:
		delay = retention.Forever
	}
	if h := k.history.Load(); h != nil {
		if _, changed := h.With(rules, byDefault, now, delay); !changed {
			return h, nil
		}
	}
	rewritten := false
	change := func(stored retention.History) (retention.History, bool) { // another compactor may have owned the tenant meanwhile
		next, changed := stored.With(rules, byDefault, now, delay)
		rewritten = rewritten || changed
		return next, changed
	}
	next, err := retention.Update(ctx, k.Store, k.ID, change, func(err error) {
		k.Logger.Error("the history of the retention rules in effect is damaged and is written again; nothing expires until compactor.retention_rules_delay has passed", "tenant", k.ID, "err", err)
		rewritten = true
	})
	if err != nil {
		return nil, err
	}
	if !rewritten {
		return &next, nil
	}
	k.warned = time.Time{}
	if len(next.Earlier) == 0 && !k.ID.IsLogs() {
		k.Logger.Info("the configured retention rules are in effect", "tenant", k.ID, "rules", len(rules.List))
	}
	return &next, nil
}

// reportPending warns of shorter rules that are not in effect yet. h may be nil.
func (k *Keeper) reportPending(h *retention.History) {
	if h == nil || len(h.Earlier) == 0 || k.ID.IsLogs() {
		k.Metrics.RulesPending.DeleteLabelValues(string(k.ID))
		return
	}
	at, _ := h.PendingUntil(k.Config.RetentionRulesDelay)
	k.Metrics.RulesPending.WithLabelValues(string(k.ID)).Set(float64(at.Unix()))
	if k.warned.IsZero() || k.Now().Sub(k.warned) >= warnOfRulesEvery {
		k.warned = k.Now()
		k.Logger.Warn("new retention rules may delete traces earlier than the previous rules, which still apply for now; check them with clew retention try",
			"tenant", k.ID, "in_effect_at", at.UTC().Format(time.RFC3339), "key", "compactor.retention_rules_delay")
	}
}
