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

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/fairqueue"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/tenant"
)

// Queries are the queries that the APIs of a process are answering. It is safe for
// concurrent use.
type Queries struct {
	mu      sync.Mutex // guards what follows
	lastID  uint64
	running map[uint64]*query
	slots   *fairqueue.Queue
}

// NewQueries returns empty Queries. of has the limits of the tenants; nil: there are none.
func NewQueries(of *limits.Source) *Queries {
	each := func(id tenant.ID) int { return of.Of(id).Query.Concurrency }
	return &Queries{running: map[uint64]*query{}, slots: fairqueue.New(func() int { return math.MaxInt }, each)}
}

// query is a request from its arrival to its end.
type query struct {
	id          uint64 // 0: not listed
	api         string
	route       string
	tenant      tenant.ID
	text        string // path and parameters
	started     time.Time
	cancel      context.CancelCauseFunc
	releaseSlot func() // gives the slot of waitForSlot back; nil before there is one
	// The cost of its answers: spans that were scanned, and bytes that were read of blocks.
	spans, bytes atomic.Int64
	incomplete   atomic.Pointer[string] // the reason why the answer is; nil: it is complete

	setHeader func(name, value string) // of the response
	truncated string                   // see LimitList
}

type queryKey struct{}

// errCanceled is the cause of a context whose query was ended with Cancel.
var errCanceled = &Error{http.StatusServiceUnavailable, "the query was canceled by an operator"}

// RunningQuery is a query that has no answer yet.
type RunningQuery struct {
	ID     uint64    `json:"id"`
	API    string    `json:"api"`
	Route  string    `json:"route"`
	Tenant tenant.ID `json:"tenant"`
	// Query is the path and the parameters, as text.
	Query string    `json:"query"`
	Began time.Time `json:"began"`
}

// List returns the queries that run, the oldest first.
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

// Cancel ends a query: its client gets an error that says so. ok is false if no such
// query runs.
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

// markIncomplete notes that the answer is incomplete: failed if a source could not be read, else because an
// ingester is replaying its log.
func (q *query) markIncomplete(failed bool) {
	reason := "replaying"
	if failed {
		reason = "failed"
	}
	q.incomplete.Store(&reason)
}
