package compactor

import (
	"context"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
)

// A tenant's policy consists of its configured retention rules, and of replaced rules that kept something
// longer. Those apply for Config.RetentionRulesDelay, so that a mistake can be corrected before it deletes
// anything. The tenant's owner records both in the store.

// warnOfRulesEvery is how often the log repeats that shorter rules are about to take effect.
const warnOfRulesEvery = time.Hour

// policyState is what the owner of a tenant knows of its rules.
type policyState struct {
	mu      lock               // held while the history is read or written; it guards warned
	history *retention.History // as in the store, or nil if it must be read; Compactor.mu guards it
	warned  time.Time
}

// configuredRules returns a tenant's rules as they are in the configuration.
func (c *Compactor) configuredRules(id tenant.ID) retention.Rules {
	return retention.Rules{List: c.rulesFile.Of(id), Rollups: c.cfg.RollupRetentionOf(id)}
}

// knownHistory returns the rules that were last known to apply to a tenant. It sends no request.
func (c *Compactor) knownHistory(id tenant.ID) *retention.History {
	c.mu.Lock()
	h := c.state(id).policy.history
	c.mu.Unlock()
	if h == nil {
		h = &retention.History{Current: c.configuredRules(id)}
	}
	return h
}

// knownPolicy is the policy of knownHistory. Nothing may be removed by it.
func (c *Compactor) knownPolicy(id tenant.ID) *retention.Policy {
	return c.knownHistory(id).Policy(retention.OrForever(c.cfg.RetentionOf(id)))
}

// orZero converts a retention to the form of the configuration, where 0 means forever.
func orZero(d time.Duration) time.Duration {
	if d == retention.Forever {
		return 0
	}
	return d
}

// policy returns what applies to a tenant now, and records a change of its rules.
func (c *Compactor) policy(ctx context.Context, id tenant.ID, s *manifest.State, clock storeclock.Reading) (*retention.Policy, error) {
	c.mu.Lock()
	w := &c.state(id).policy
	c.mu.Unlock()
	defer w.mu.hold()()
	var h *retention.History
	var err error
	if c.owns(id) && len(s.Blocks) > 0 {
		h, err = c.updateHistory(ctx, id, w, clock)
	}
	c.mu.Lock()
	w.history = h
	c.mu.Unlock()
	if err != nil {
		return nil, err
	}
	if c.reportPending(id, w, h); h == nil && len(s.Blocks) > 0 { // only the owner knows which earlier rules apply
		h = &retention.History{Current: c.configuredRules(id), Earlier: []retention.Replaced{{Rules: retention.KeepAll().Current}}}
		return h.Policy(retention.OrForever(c.cfg.RetentionOf(id))), nil
	}
	return c.knownPolicy(id), nil
}

func (c *Compactor) updateHistory(ctx context.Context, id tenant.ID, w *policyState, clock storeclock.Reading) (*retention.History, error) {
	rules, byDefault, delay := c.configuredRules(id), retention.OrForever(c.cfg.RetentionOf(id)), c.cfg.RetentionRulesDelay
	now := clock.Latest // when a delay begins
	switch {
	case delay == 0:
	case clock.Settled: // it ends by clock.Due
		delay += min(now.Sub(clock.Due), retention.Forever-delay)
	default:
		delay = retention.Forever
	}
	if h := w.history; h != nil {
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
	next, err := retention.Update(ctx, c.store, id, change, func(err error) {
		c.log.Error("the record of the retention rules in effect is damaged and is written again; nothing expires until compactor.retention_rules_delay has passed", "tenant", id, "err", err)
		rewritten = true
	})
	if err != nil {
		return nil, err
	}
	if !rewritten {
		return &next, nil
	}
	w.warned = time.Time{}
	if len(next.Earlier) == 0 {
		c.log.Info("the configured retention rules are in effect", "tenant", id, "rules", len(rules.List))
	}
	return &next, nil
}

// reportPending warns of shorter rules that are not in effect yet. h may be nil.
func (c *Compactor) reportPending(id tenant.ID, w *policyState, h *retention.History) {
	if h == nil || len(h.Earlier) == 0 {
		c.m.rulesPending.DeleteLabelValues(string(id))
		return
	}
	at, _ := h.PendingUntil(c.cfg.RetentionRulesDelay)
	c.m.rulesPending.WithLabelValues(string(id)).Set(float64(at.Unix()))
	if w.warned.IsZero() || c.now().Sub(w.warned) >= warnOfRulesEvery {
		w.warned = c.now()
		c.log.Warn("new retention rules may delete traces earlier than the previous rules, which still apply for now; check them with clew retention try",
			"tenant", id, "in_effect_at", at.UTC().Format(time.RFC3339), "key", "compactor.retention_rules_delay")
	}
}
