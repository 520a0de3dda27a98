// Package upgrade chooses the format versions that a process writes in a mixed-version cluster. It chooses
// the newest versions that all processes can read (rule R19 in internal/cluster/peer/doc.go).
package upgrade

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/versions"
)

const (
	// chooseEvery is how often the choice is recomputed.
	chooseEvery = time.Second
	// stableFor is how long all processes must support a version before it is written. When many processes
	// start at once, some discover each other late.
	stableFor = 10 * time.Second
	// maxRosterAge is the maximum age of the roster. The roster only matters for ingesters that the ring
	// has forgotten, which takes minutes.
	maxRosterAge = time.Minute
)

// Choice holds the versions that a process writes. It is safe for concurrent use.
type Choice struct {
	log      *slog.Logger
	now      atomic.Pointer[Status]
	maxBlock int // 0 if the operator has not limited the block format
	metric   *prometheus.GaugeVec

	// Only Follow uses these fields.
	seen  versions.Set
	since time.Time
}

// Status describes the chosen versions, and why they are not newer.
type Status struct {
	Writes versions.Set `json:"writes"`
	Reads  versions.Set `json:"reads"` // the newest versions that this process reads
	// Older names the processes that cannot read every version that this process reads, or have another table of dialects.
	Older []string `json:"older"`
}

// New returns a Choice. A process that runs alone writes the newest versions. A process in a cluster
// writes versions.Oldest, and so migrates nothing, until Follow has learned what the others read.
// maxBlock, unless it is 0, is the newest block format to write.
func New(alone bool, maxBlock int, log *slog.Logger, reg prometheus.Registerer) *Choice {
	c := &Choice{log: log, maxBlock: maxBlock, metric: promauto.With(reg).NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ingester_upgrade_written_version",
		Help: "Format version that this process writes for RPC messages (rpc), the WAL (log), blocks (block), the table of dialects (dialects) and migrations of stored data (migrations). It is the newest version that all processes in the cluster can read. For dialects it is the ID of the table, or 0 while the processes have different ones."}, []string{"of"})}
	s := &Status{Writes: versions.Oldest, Reads: versions.Newest(), Older: []string{}}
	if alone {
		s.Writes = c.allowed(s.Reads)
	}
	c.set(s)
	return c
}

// allowed lowers the block format to the operator's limit.
func (c *Choice) allowed(v versions.Set) versions.Set {
	if c.maxBlock > 0 {
		v.Block = min(v.Block, c.maxBlock)
	}
	return v
}

func (c *Choice) set(s *Status) {
	c.now.Store(s)
	c.metric.WithLabelValues("rpc").Set(float64(s.Writes.RPC))
	c.metric.WithLabelValues("log").Set(float64(s.Writes.Log))
	c.metric.WithLabelValues("block").Set(float64(s.Writes.Block))
	c.metric.WithLabelValues("dialects").Set(float64(s.Writes.Dialects))
	c.metric.WithLabelValues("migrations").Set(float64(s.Writes.Migrations))
}

// Status returns the current choice.
func (c *Choice) Status() Status { return *c.now.Load() }

// Writes returns the versions to write now.
func (c *Choice) Writes() versions.Set { return c.now.Load().Writes }

// Follow keeps the choice in line with the versions that the ring's members and the roster's ingesters can
// read. The roster may be nil. Follow returns when ctx ends.
func (c *Choice) Follow(ctx context.Context, r *ring.Ring, ingesters *roster.Roster) {
	for range wait.Every(ctx, chooseEvery) {
		all, list := r.Complete(), new(roster.List)
		if ingesters != nil {
			var err error
			list, err = ingesters.Read(ctx, maxRosterAge)
			all = all && err == nil
		}
		reads, older := common(r.View(), list)
		c.step(time.Now(), reads, older, all)
	}
}

// common returns the versions that every process can read, including processes that may come back. It also
// returns the processes that read less than this one.
func common(v *ring.View, list *roster.List) (reads versions.Set, older []string) {
	newest := versions.Newest()
	reads, older = newest, []string{}
	known := map[string]bool{}
	add := func(name string, r versions.Set) {
		reads = reads.Common(r)
		if newest.Common(r) != newest {
			older = append(older, name)
		}
		known[name] = true
	}
	for _, m := range v.All() {
		add(m.Name, m.Reads)
	}
	for _, e := range list.Entries {
		if !known[e.Name] && e.State != roster.Lost { // a lost ingester is not expected back
			add(e.Name, e.Reads)
		}
	}
	slices.Sort(older)
	return reads, older
}

// step updates the choice from the versions that the processes read. all is false while some processes may
// be unknown, and the written versions are then not raised.
func (c *Choice) step(now time.Time, reads versions.Set, older []string, all bool) {
	if !all || reads != c.seen {
		c.seen, c.since = reads, now
	}
	old := c.now.Load()
	next := Status{Writes: old.Writes.Common(reads), Reads: old.Reads, Older: older}
	if now.Sub(c.since) >= stableFor {
		next.Writes = c.allowed(reads)
	}
	if next.Writes != old.Writes {
		c.log.Info("changed the format versions that this process writes", "writes", next.Writes, "before", old.Writes, "reads", next.Reads, "older", older)
	}
	if next.Writes != old.Writes || !slices.Equal(older, old.Older) {
		c.set(&next)
	}
}
