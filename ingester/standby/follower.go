// Package standby implements the follower's side of replication. Each portion has several owners. The
// first owner builds its block. The others, the followers, only keep the portion in their WALs until the
// manifest covers it. For each kept portion, a Follower
//
//   - polls the other owners to find its builder (ask.go),
//   - builds it if no other owner does (takeover.go),
//   - tells the other owners when it is flushed, and learns that from them (flushed.go),
//   - decodes it into standby columns while queries cannot reach its builder (columns.go), and
//   - tells queries if they would miss it (gaps.go).
//
// A follower does not serve a portion while its builder does. Otherwise every trace would be in two sources, and
// joining them would take seconds.
//
// Package ingester starts the Follower and calls it for queries. The Follower finds portions through the
// ledger and the WAL, and uses package live to decode and build them. See rules R5, R9, R10 and R12 in
// internal/cluster/peer/doc.go.
package standby

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/internal/cluster/peer"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/tenant"
)

// Options configures a Follower. All fields except Registerer are required.
type Options struct {
	BuildAfter   time.Duration // how long a builder may be unavailable before another owner builds
	MaxBytes     int64         // memory budget for all live columns
	MaxHeadBytes int64         // memory limit for the columns of one block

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
	columns  map[tenant.ID]*standbyHeads // used only by the readKept goroutine
}

// New returns the Follower of an ingester. Join must be called before anything else.
func New(o Options) *Follower {
	return &Follower{opts: o, log: o.Log, ledger: o.Ledger, spans: o.Spans, logger: o.Logger, m: newMetrics(o.Registerer),
		wake: make(chan struct{}, 1), columns: map[tenant.ID]*standbyHeads{}}
}

// Join sets how to find the other ingesters, and how many owners must have a span before it is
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
