package frontend

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/fairqueue"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Queries tracks the running queries of all APIs of a process. It is safe for concurrent use.
type Queries struct {
	mu      sync.Mutex // guards the fields below
	lastID  uint64
	running map[uint64]*query
	slots   *fairqueue.Queue
}

// NewQueries returns an empty Queries. of provides the per-tenant limits, and may be nil.
func NewQueries(of *limits.Source) *Queries {
	// The queue calls this with its lock held, so it must not wait for the store. waitForSlot has done that.
	each := func(id string) int { return of.Known(tenant.ID(id)).Query.Concurrency }
	return &Queries{running: map[uint64]*query{}, slots: fairqueue.New(func() int { return math.MaxInt }, each)}
}

// query is the state of one request.
type query struct {
	id          uint64 // 0: not listed
	api         string
	route       string
	tenant      tenant.ID
	text        string // path and parameters
	started     time.Time
	cancel      context.CancelCauseFunc
	releaseSlot func() // releases the slot from waitForSlot; nil until one is acquired
	// The cost of the query: the spans scanned, and the bytes read from blocks.
	spans, bytes atomic.Int64
	incomplete   atomic.Pointer[string] // why the result is incomplete; nil if it is complete

	setHeader func(name, value string) // sets a response header
	truncated string                   // see LimitList
}

type queryKey struct{}

// errCanceled is the cause of a context whose query was ended with Cancel.
var errCanceled = &Error{http.StatusServiceUnavailable, "the query was canceled by an operator"}

// RunningQuery describes a query that has not finished.
type RunningQuery struct {
	ID     uint64    `json:"id"`
	API    string    `json:"api"`
	Route  string    `json:"route"`
	Tenant tenant.ID `json:"tenant"`
	// Query is the path and the parameters, as text.
	Query string    `json:"query"`
	Began time.Time `json:"began"`
}

// List returns the running queries, oldest first.
func (q *Queries) List() []RunningQuery {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := make([]RunningQuery, 0, len(q.running))
	for _, r := range q.running {
		list = append(list, RunningQuery{r.id, r.api, r.route, r.tenant, r.text, r.started})
	}
	slices.SortFunc(list, func(a, b RunningQuery) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Cancel cancels a query, and its client gets an error that says so. ok is false if no such query is
// running.
func (q *Queries) Cancel(id uint64) (ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r, ok := q.running[id]
	if ok {
		r.cancel(errCanceled)
	}
	return ok
}

func (q *Queries) add(r *query) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lastID++
	r.id = q.lastID
	q.running[r.id] = r
}

func (q *Queries) remove(r *query) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.running, r.id)
}

// addQueryStats adds the cost of an answer to the query in ctx.
func addQueryStats(ctx context.Context, c *storage.Completeness, spans int64) {
	if r, ok := ctx.Value(queryKey{}).(*query); ok {
		r.spans.Add(spans)
		r.bytes.Add(c.Bytes)
		if !c.Complete() {
			r.markIncomplete(len(c.Failed) > 0)
		}
	}
}

// markIncomplete records why the result is incomplete: a source could not be read (failed), or else an
// ingester is replaying its WAL.
func (q *query) markIncomplete(failed bool) {
	reason := "replaying"
	if failed {
		reason = "failed"
	}
	q.incomplete.Store(&reason)
}
