package compactor

import (
	"cmp"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Debt is the compaction backlog: the blocks that are waiting to be merged.
type Debt struct {
	Merges int    `json:"merges"`
	Blocks int    `json:"blocks"`
	Bytes  uint64 `json:"bytes"`
}

// Merge describes one merge.
type Merge struct {
	Tenant  tenant.ID `json:"tenant"`
	Level   int       `json:"level"`
	Began   time.Time `json:"began"`
	Seconds float64   `json:"seconds"` // duration, so far or in total
	Inputs  int       `json:"inputs"`
	Outputs int       `json:"outputs"`
	Spans   uint64    `json:"spans"` // of the inputs
	Bytes   uint64    `json:"bytes"` // of the inputs
	Equal   uint64    `json:"duplicates"`
	Error   string    `json:"error,omitempty"`
}

// Damaged is a block that is left out of merges.
type Damaged struct {
	Tenant tenant.ID `json:"tenant"`
	Block  ulid.ULID `json:"block"`
	Error  string    `json:"error"`
}

// Tenant is the compaction status of a tenant.
type Tenant struct {
	Tenant    tenant.ID `json:"tenant"`
	Levels    [5]int    `json:"levels"` // number of blocks, by level; see Plan
	Debt      Debt      `json:"debt"`
	Outdated  int       `json:"outdated_blocks"`   // waiting to be rewritten
	Retention float64   `json:"retention_seconds"` // as size limits have shortened it; 0 means forever
	// Rules is the number of retention rules. Until RulesPendingUntil, earlier rules keep what these do not.
	Rules             int       `json:"retention_rules,omitempty"`
	RulesPendingUntil time.Time `json:"retention_rules_pending_until,omitzero"`
	// OldestSpan is the earliest span start in the tenant's blocks, ignoring out-of-window traces.
	OldestSpan time.Time `json:"oldest_span,omitzero"`
}

// Status describes the compactor's current, recent and pending work.
type Status struct {
	Running        *Merge    `json:"running"`
	Last           []Merge   `json:"last"`    // newest first
	Tenants        []Tenant  `json:"tenants"` // sorted by name
	Damaged        []Damaged `json:"damaged"`
	WaitingForDisk bool      `json:"cramped"` // merges are waiting for disk space
}

// Status returns the compactor's current status.
func (c *Compactor) Status() Status {
	s := Status{Tenants: []Tenant{}, Damaged: []Damaged{}}
	c.manifests.Each(func(id tenant.ID, list *manifest.State) {
		t := Tenant{Tenant: id, OldestSpan: oldestSpan(list)}
		for _, e := range list.Blocks {
			t.Levels[min(int(e.Level), len(t.Levels)-1)]++
		}
		s.Tenants = append(s.Tenants, t)
	})
	slices.SortFunc(s.Tenants, func(a, b Tenant) int { return cmp.Compare(a.Tenant, b.Tenant) })
	for i := range s.Tenants {
		t := &s.Tenants[i]
		h := c.knownHistory(t.Tenant)
		t.Retention, t.Rules = orZero(c.knownPolicy(t.Tenant).Longest()).Seconds(), len(h.Current.List)
		t.RulesPendingUntil, _ = h.PendingUntil(c.cfg.RetentionRulesDelay)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s.Last, s.WaitingForDisk = append([]Merge{}, c.last...), !c.waitedForDisk.IsZero()
	for i := range s.Tenants {
		w := c.state(s.Tenants[i].Tenant)
		s.Tenants[i].Debt, s.Tenants[i].Outdated = w.debt, w.outdated
		if w.retention > 0 {
			s.Tenants[i].Retention = w.retention.Seconds()
		}
	}
	if c.running != nil {
		m := *c.running
		m.Seconds = time.Since(m.Began).Seconds()
		s.Running = &m
	}
	for id, w := range c.tenants {
		for b, a := range w.excluded {
			if a.until.IsZero() {
				s.Damaged = append(s.Damaged, Damaged{id, b, a.err.Error()})
			}
		}
	}
	slices.SortFunc(s.Damaged, func(a, b Damaged) int { return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), a.Block.Compare(b.Block)) })
	return s
}

// damaged returns the number of blocks that are excluded from merges because they are damaged.
func (c *Compactor) damaged() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.tenants {
		for _, a := range w.excluded {
			if a.until.IsZero() {
				n++
			}
		}
	}
	return n
}

// debt returns the total compaction backlog of all tenants.
func (c *Compactor) debt() (sum Debt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.tenants {
		sum.Blocks, sum.Bytes = sum.Blocks+w.debt.Blocks, sum.Bytes+w.debt.Bytes
	}
	return sum
}

// setDebt records a tenant's pending merges.
func (c *Compactor) setDebt(id tenant.ID, jobs []Job) {
	d := Debt{Merges: len(jobs)}
	for i := range jobs {
		d.Blocks, d.Bytes = d.Blocks+len(jobs[i].Inputs), d.Bytes+jobs[i].Bytes
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.state(id)
	if w.debt = d; d.Blocks == 0 {
		w.debtSince = time.Time{}
	} else if w.debtSince.IsZero() {
		w.debtSince = c.now()
	}
}

// debtAge returns the longest time for which any tenant has continuously had pending merges.
func (c *Compactor) debtAge() (longest time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, w := range c.tenants {
		if !w.debtSince.IsZero() {
			longest = max(longest, c.now().Sub(w.debtSince))
		}
	}
	return longest
}

func (c *Compactor) mergeStarted(id tenant.ID, j *Job) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running = &Merge{Tenant: id, Level: j.Level, Began: time.Now(), Inputs: len(j.Inputs), Spans: j.Spans, Bytes: j.Bytes}
}

// keptMerges is how many recent merges Status reports.
const keptMerges = 50

// mergeEnded records the outcome of the running merge.
func (c *Compactor) mergeEnded(done *block.Merged, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := *c.running
	c.running = nil
	m.Seconds = time.Since(m.Began).Seconds()
	if err != nil {
		m.Error = err.Error()
	} else {
		m.Outputs, m.Equal = len(done.Blocks), done.Equal
		c.m.merges.Inc()
		c.m.blocks.Add(float64(m.Inputs))
		c.m.spans.Add(float64(m.Spans))
		c.m.equal.Add(float64(done.Equal))
		c.m.hidden.Add(float64(done.Hidden))
		c.m.seconds.Observe(m.Seconds)
	}
	c.last = slices.Insert(c.last, 0, m)
	c.last = c.last[:min(len(c.last), keptMerges)]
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
