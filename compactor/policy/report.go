package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
)

// warnEvery is how often the log repeats that something else applies than what is configured.
const warnEvery = time.Hour

// Describe says in words what waits for the delay, and what applies although it is no longer set.
func Describe(h *retention.History) (pending, held []string) {
	for _, name := range slices.Sorted(maps.Keys(h.Limits)) {
		l := h.Limits[name]
		if l.IsPending() {
			pending = append(pending, fmt.Sprintf("compactor.%s is %s instead of %s", name, text(name, l.Target()), text(name, l.Earlier)))
		}
		if l.IsHeld() {
			key := string(name)
			if l.Set.From == retention.OfTenant {
				key = "tenant_" + key
			}
			held = append(held, fmt.Sprintf("compactor.%s stays %s until it is set for this tenant, and does not fall back to %s", key, text(name, l.Set.Value), text(name, l.Configured.Value)))
		}
	}
	for _, r := range h.Earlier {
		switch {
		case !r.IsHeld():
			pending = append(pending, "new retention rules apply, or a new meaning of their fields")
		case r.From == retention.OfTenant:
			held = append(held, "the tenant's earlier retention rules stay until compactor.retention_rules_file has a list for it, which may be []")
		default:
			held = append(held, "the earlier retention rules stay until compactor.retention_rules_file names a file, which may have rules: []")
		}
	}
	return slices.Compact(pending), slices.Compact(held)
}

func text(name retention.Name, value int64) string {
	switch {
	case value == retention.Unlimited:
		return "unlimited"
	case name == retention.Bytes:
		return setting.Bytes(value).String()
	case name == retention.DiskPercent:
		return fmt.Sprint(value)
	}
	return retention.Text(time.Duration(value))
}

// UnconfirmedJump returns the longest jump of the clock that exceeds a retention of the tenant and still keeps its data
// from expiring, or 0.
func (k *Keeper) UnconfirmedJump() time.Duration { return time.Duration(k.unconfirmed.Load()) }

// reportChange logs what applies after the record was written.
func (k *Keeper) reportChange(h *retention.History) {
	k.warned = time.Time{}
	if pending, held := Describe(h); len(pending)+len(held) == 0 && !k.ID.IsLogs() {
		k.Logger.Info("the configured retention and its rules are in effect", "tenant", k.ID,
			"retention", text(retention.Spans, h.Limits[retention.Spans].Value()), "rules", len(h.Current.List))
	}
}

// report exports, and warns of, what applies in place of the configuration. h is nil unless this compactor owns the tenant.
func (k *Keeper) report(h *retention.History, clock storeclock.Reading) {
	var pending, held []string
	var jump time.Duration
	if h != nil && !k.ID.IsLogs() {
		pending, held = Describe(h)
		p := h.Policy(k.byDefault())
		jump = clock.For(append(p.Ends(), p.Longest())...).Unconfirmed
	}
	if jump <= storeclock.MaxDoubt { // a night's sleep is no news
		jump = 0
	}
	k.unconfirmed.Store(int64(jump))

	warn := k.Logger.Warn
	if !k.warned.IsZero() && k.Now().Sub(k.warned) < warnEvery {
		warn = func(string, ...any) {}
	} else if len(pending)+len(held) > 0 || jump > 0 {
		k.warned = k.Now()
	}
	if len(pending) == 0 {
		k.Metrics.RulesPending.DeleteLabelValues(string(k.ID))
	} else {
		at, _ := h.PendingUntil(k.Config.RetentionRulesDelay)
		k.Metrics.RulesPending.WithLabelValues(string(k.ID)).Set(float64(at.Unix()))
		warn("new settings may delete traces earlier than the previous ones, which still apply for now; to apply them at once, start with compactor.retention_rules_delay=0s",
			"tenant", k.ID, "in_effect_at", at.UTC().Format(time.RFC3339), "then", strings.Join(pending, "; "))
	}
	if len(held) == 0 {
		k.Metrics.Held.DeleteLabelValues(string(k.ID))
	} else {
		k.Metrics.Held.WithLabelValues(string(k.ID)).Set(float64(len(held)))
		warn("the store was kept with a setting that is missing now, and nothing is deleted because of that; start with the right --config, or set the value that you want",
			"tenant", k.ID, "applies", strings.Join(held, "; "))
	}
	if jump > 0 {
		warn("the clock has jumped ahead by more than a retention, or Clew was down for that long; that time does not count toward it: correct the clock, or if it is right, send POST /clock/confirm",
			"tenant", k.ID, "by", jump.Round(time.Minute))
	}
}
