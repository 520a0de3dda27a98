// Package standby stands in for other ingesters. Each portion has several owners; the first of
// them builds its block, and the others, its followers, only keep it in their logs until the
// list of blocks covers it. For what is kept here, a Follower
//
//   - asks the other owners who builds it (ask.go),
//   - builds it if nobody does (takeover.go),
//   - shares with the other owners what is flushed (flushed.go),
//   - reads it into standby columns while queries do without its builder (columns.go), and
//   - tells queries what they would miss (gaps.go).
//
// Package ingester starts it and asks it for queries. It knows portions by the ledger and the
// log, and has their spans decoded and built by package live. Rules R5, R9, R10
// and R12 of docs/components/replication.md say when.
package standby

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/cluster/peer"
	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/cluster/roster"
	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/tenant"
)

// Options are what a Follower is made of. All but Registerer must be set.
type Options struct {
	BuildAfter   time.Duration // how long a builder may be away before another owner builds
	MaxBytes     int64         // of all live columns
	MaxHeadBytes int64         // of the columns of one block

	Self       portion.Identity
	Flushed    *flushed.Journal
	Log        *portionlog.Log
	Ledger     *ledger.Ledger
	Spans      *live.Spans
	Blocks     *blocklist.List
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Follower is safe for concurrent use.
type Follower struct {
	opts   Options
	log    *portionlog.Log
	ledger *ledger.Ledger
	spans  *live.Spans
	logger *slog.Logger
	m      *metrics

	ring   peer.Directory
	roster *roster.Roster
	quorum int

	skipped  skipped
	replayed replayed
	wake     chan struct{}               // holds a token when there are portions to be read
	columns  map[tenant.ID]*standbyHeads // of the goroutine that reads
}

// New returns the Follower of an ingester. Join must be called before anything else.
func New(o Options) *Follower {
	return &Follower{opts: o, log: o.Log, ledger: o.Ledger, spans: o.Spans, logger: o.Logger, m: newMetrics(o.Registerer),
		wake: make(chan struct{}, 1), columns: map[tenant.ID]*standbyHeads{}}
}

// Join says how the others are found, and how many owners have a span before it is
// acknowledged. Call it before Run.
func (f *Follower) Join(ring peer.Directory, r *roster.Roster, quorum int) {
	f.ring, f.roster, f.quorum = ring, r, quorum
}

// Run follows the other ingesters until ctx ends.
func (f *Follower) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { f.askOwners(ctx) })
	wg.Go(func() { f.readKept(ctx) })
	wg.Go(func() { f.watchReplayed(ctx) })
}
