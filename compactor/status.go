package compactor

import (
	"cmp"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/merge"
	"github.com/clewtrace/clew/compactor/policy"
	"github.com/clewtrace/clew/compactor/rewrite"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Damaged is a block that is left out of merges.
type Damaged struct {
	Tenant tenant.ID `json:"tenant"`
	Block  ulid.ULID `json:"block"`
	Error  string    `json:"error"`
}

// Tenant is the compaction status of a tenant.
type Tenant struct {
	Tenant    tenant.ID  `json:"tenant"`
	Levels    [5]int     `json:"levels"` // number of blocks, by level; see plan.Merges
	Debt      merge.Debt `json:"debt"`
	Outdated  int        `json:"outdated_blocks"`   // waiting to be rewritten
	Retention float64    `json:"retention_seconds"` // as size limits have shortened it; 0 means forever
	// Rules is the number of retention rules. Until RulesPendingUntil, earlier rules and limits keep what the present do not.
	Rules             int       `json:"retention_rules,omitempty"`
	RulesPendingUntil time.Time `json:"retention_rules_pending_until,omitzero"`
	// Pending says what takes effect then, and Held what applies although it is no longer set.
	Pending []string `json:"retention_pending,omitempty"`
	Held    []string `json:"retention_held,omitempty"`
	// UnconfirmedJump is a jump of the clock that exceeds a retention of the tenant, and does not count toward it.
	UnconfirmedJump float64 `json:"unconfirmed_clock_jump_seconds,omitempty"`
	// OldestSpan is the earliest span start in the tenant's blocks, ignoring out-of-window traces.
	OldestSpan time.Time `json:"oldest_span,omitzero"`
}

// Status describes the compactor's current, recent and pending work.
type Status struct {
	Running        *rewrite.Merge  `json:"running"`
	Last           []rewrite.Merge `json:"last"`    // newest first
	Tenants        []Tenant        `json:"tenants"` // sorted by name
	Damaged        []Damaged       `json:"damaged"`
	WaitingForDisk bool            `json:"cramped"` // merges are waiting for disk space
}

// Status returns the compactor's current status.
func (c *Compactor) Status() Status {
	s := Status{Running: c.progress.Running(), Last: c.progress.Recent(), Tenants: []Tenant{}, Damaged: c.damaged(), WaitingForDisk: c.progress.WaitsForDisk()}
	c.env.Manifests.Each(func(id tenant.ID, list *manifest.State) { s.Tenants = append(s.Tenants, c.tenant(id).status(list)) })
	slices.SortFunc(s.Tenants, func(a, b Tenant) int { return cmp.Compare(a.Tenant, b.Tenant) })
	slices.SortFunc(s.Damaged, func(a, b Damaged) int { return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), a.Block.Compare(b.Block)) })
	return s
}

func (t *tenantJobs) status(list *manifest.State) Tenant {
	backlog, rules := t.merger.Backlog(), t.policy.History()
	s := Tenant{Tenant: t.ID, Debt: backlog.Debt, Outdated: backlog.Outdated, Rules: len(rules.Current.List), OldestSpan: oldestSpan(list)}
	for _, e := range list.Blocks {
		s.Levels[min(int(e.Level), len(s.Levels)-1)]++
	}
	s.Retention = cmp.Or(t.expirer.Retention(), job.OrZero(t.policy.Known().Longest())).Seconds()
	s.RulesPendingUntil, _ = rules.PendingUntil(t.Config.RetentionRulesDelay)
	s.Pending, s.Held = policy.Describe(rules)
	s.UnconfirmedJump = t.policy.UnconfirmedJump().Seconds()
	return s
}

// damaged returns the blocks that are excluded from merges because they are damaged.
func (c *Compactor) damaged() []Damaged {
	list := []Damaged{}
	for _, t := range c.seenTenants() {
		for b, x := range t.rewriter.Exclusions() {
			if x.Damaged() {
				list = append(list, Damaged{t.ID, b, x.Cause.Error()})
			}
		}
	}
	return list
}

// oldestSpan returns the earliest span start in the blocks of a manifest, ignoring out-of-window traces.
// It returns the zero time if there are no spans.
func oldestSpan(s *manifest.State) time.Time {
	first := uint64(0)
	for _, e := range s.Blocks {
		if e.Normal.Rows > 0 && (first == 0 || e.Normal.MinStart < first) {
			first = e.Normal.MinStart
		}
	}
	if first == 0 {
		return time.Time{}
	}
	return time.Unix(0, int64(first)).UTC()
}
