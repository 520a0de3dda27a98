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
	log            *slog.Logger
	now            atomic.Pointer[Status]
	maxBlock       int // 0 if the operator has not limited the block format
	metric         *prometheus.GaugeVec
	counts         atomic.Pointer[versions.Set]
	commonBlock    atomic.Int64 // the newest block format that all known processes read
	accepts        atomic.Int64 // the newest block format whose data is accepted; 0 until every process is known
	newestDialects atomic.Int64 // the newest version of the dialects that any process knows

	// Only Follow uses these fields.
	seen  versions.Set
	since time.Time
}

// Status describes the chosen versions, and why they are not newer.
type Status struct {
	Writes versions.Set `json:"writes"`
	Reads  versions.Set `json:"reads"` // the newest versions that this process reads
	// Older names the processes that cannot read every version that this process reads.
	Older []string `json:"older"`
}

// New returns a Choice. A process that runs alone writes the newest versions. A process in a cluster
// writes the oldest versions until Follow has learned what the others read. maxBlock, unless it is 0, is
// the newest block format to write.
func New(alone bool, maxBlock int, log *slog.Logger, reg prometheus.Registerer) *Choice {
	c := &Choice{log: log, maxBlock: maxBlock, metric: promauto.With(reg).NewGaugeVec(prometheus.GaugeOpts{Name: "clew_ingester_upgrade_written_version",
		Help: "Format version that this process writes for RPC messages (rpc), the WAL (log), blocks (block) and the table of dialects (dialects). It is the newest version that all processes in the cluster can read."}, []string{"of"})}
	s := &Status{Writes: versions.Oldest, Reads: versions.Newest(), Older: []string{}}
	if alone {
		s.Writes = c.allowed(s.Reads)
	}
	c.set(s)
	c.commonBlock.Store(int64(s.Reads.Block))
	if alone {
		c.accepts.Store(int64(s.Reads.Block))
	}
	c.counts.Store(new(c.allowed(s.Reads)))
	c.newestDialects.Store(int64(s.Reads.Dialects))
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
}

// Status returns the current choice.
func (c *Choice) Status() Status { return *c.now.Load() }

// Writes returns the versions to write now.
func (c *Choice) Writes() versions.Set { return c.now.Load().Writes }

// Counts returns the versions that select the generation of derived.Rules. They are those of Writes, except
// after a start, when they are the newest until an older process is seen. Otherwise every restart of a querier would
// change its answers twice, and have it scan all blocks in between.
func (c *Choice) Counts() versions.Set { return *c.counts.Load() }

// NewestDialects returns the newest version of the table of dialects that any member of the ring knows.
func (c *Choice) NewestDialects() int { return int(c.newestDialects.Load()) }

// NoneOlderThan reports whether no process is known that cannot read a block format.
func (c *Choice) NoneOlderThan(format int) bool { return int(c.commonBlock.Load()) >= format }

// Allows reports whether data that came with a block format may be accepted. Unlike Writes, it does not wait for
// stableFor after a start, because clients would be refused for that long after every restart. It does after the
// last older process has gone, so that all processes read the data before any is accepted.
func (c *Choice) Allows(format int) bool {
	return int(c.accepts.Load()) >= format && (c.maxBlock == 0 || c.maxBlock >= format)
}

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
		view := r.View()
		c.newestDialects.Store(int64(newestDialects(view)))
		reads, older := common(view, list)
		c.step(time.Now(), reads, older, all)
	}
}

func newestDialects(v *ring.View) int {
	newest := versions.Newest().Dialects
	for _, m := range v.All() {
		newest = max(newest, m.Reads.Dialects)
	}
	return newest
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
	if all || int64(reads.Block) < c.commonBlock.Load() {
		c.commonBlock.Store(int64(reads.Block))
	}
	accepts := min(c.accepts.Load(), int64(reads.Block))
	if all && accepts == 0 || now.Sub(c.since) >= stableFor {
		accepts = int64(reads.Block)
	}
	c.accepts.Store(accepts)
	old := c.now.Load()
	next := Status{Writes: old.Writes.Common(reads), Reads: old.Reads, Older: older}
	counts := c.Counts().Common(reads)
	if now.Sub(c.since) >= stableFor {
		next.Writes = c.allowed(reads)
		counts = next.Writes
	}
	c.counts.Store(&counts)
	if next.Writes != old.Writes {
		c.log.Info("changed the format versions that this process writes", "writes", next.Writes, "before", old.Writes, "reads", next.Reads, "older", older)
	}
	if next.Writes != old.Writes || !slices.Equal(older, old.Older) {
		c.set(&next)
	}
}
