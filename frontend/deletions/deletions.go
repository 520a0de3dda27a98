// Package deletions serves the APIs that delete traces: Clew's own under /api/clew/deletions, and Tempo's
// SubmitRedaction. It checks a request and stores it as a record of package deletion. Queriers and compactors
// do the work.
//
// A query may name the secret that is being deleted. So these requests bypass frontend.Wrap, which would put
// them into the slow query log and the list of running queries, and no error of theirs is logged with its
// text.
package deletions

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// maxUnmatched limits the requests of a tenant that wait for matching.
	maxUnmatched = 200
	// defaultWait is how long the response to a new request waits for its matching, and maxWait is the
	// longest wait that a client can ask for.
	defaultWait, maxWait = 10 * time.Second, time.Minute
	storeTimeout         = 30 * time.Second
)

// Options are the dependencies of an API.
type Options struct {
	// Store returns the store, or an error that tells users why there is none.
	Store func() (backend.Store, error)
	// Clock is that of the store. It may be nil.
	Clock *storeclock.Clock
	// Notify tells the queriers that a tenant has a request. It must not block.
	Notify func(tenant.ID)
	// Unreachable names the copies of a tenant's data that this process knows of and Clew cannot delete. The
	// compactor replaces them with its own list when the deletion is finished. It may be nil.
	Unreachable  func(context.Context, tenant.ID) []string
	Multitenancy bool
	Logger       *slog.Logger          // may be nil
	Registerer   prometheus.Registerer // may be nil
}

// API serves deletion requests. It is safe for concurrent use.
type API struct {
	cfg      deletion.Config
	o        Options
	requests *prometheus.CounterVec
}

// New returns an API.
func New(cfg deletion.Config, o Options) *API {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	a := &API{cfg, o, promauto.With(o.Registerer).NewCounterVec(prometheus.CounterOpts{Name: "clew_frontend_deletion_requests_total",
		Help: "Requests to delete traces, by outcome: accepted, dry_run, refused or failed."}, []string{"outcome"})}
	for _, outcome := range []string{"accepted", "dry_run", "refused", "failed"} {
		a.requests.WithLabelValues(outcome)
	}
	return a
}

// caller is the sender of a request.
type caller struct {
	tenant  tenant.ID
	org     string // tenant.Header as it was sent
	store   backend.Store
	user    string // as the gateway has authenticated it; empty without a gateway
	address string
}

// callerOf identifies the sender of a request. header returns the values of an HTTP header or of gRPC
// metadata.
func (a *API) callerOf(header func(name string) []string, address string) (*caller, error) {
	c := &caller{tenant: tenant.Single, org: strings.Join(header(tenant.Header), ","), user: userOf(header(tenant.AccountHeader)), address: address}
	var err error
	if a.o.Multitenancy {
		if c.tenant, err = tenant.Parse(c.org); errors.Is(err, tenant.ErrMissing) {
			return nil, &frontend.Error{Code: http.StatusUnauthorized, Msg: err.Error()}
		} else if strings.Contains(c.org, "|") {
			return nil, badRequest("a deletion belongs to one tenant: send a request for each")
		} else if err != nil {
			return nil, badRequest("%v", err)
		}
	}
	if len(header(tenant.NamespacesHeader)) > 0 {
		return nil, &frontend.Error{Code: http.StatusForbidden, Msg: "namespace-restricted users cannot delete traces or see deletions, because a trace has spans of other namespaces too"}
	}
	if c.store, err = a.o.Store(); err != nil {
		return nil, &frontend.Error{Code: http.StatusServiceUnavailable, Msg: err.Error()}
	}
	return c, nil
}

// name returns who a receipt says has sent a request.
func (c *caller) name(claimed string) string {
	if c.user != "" {
		return oneLine(c.user)
	}
	if claimed = oneLine(claimed); claimed == "" {
		claimed = "anonymous"
	}
	return fmt.Sprintf("%s (not authenticated, from %s)", claimed, c.address)
}

func (a *API) checkEnabled() error {
	if !a.cfg.Enabled {
		return &frontend.Error{Code: http.StatusForbidden, Msg: "deletion is disabled: set deletion.enabled to true in the configuration of all processes"}
	}
	return nil
}

// submit stores a new request. read returns it, and is called only if deletion is enabled.
func (a *API) submit(ctx context.Context, c *caller, read func() (*Request, error)) (r *deletion.Record, err error) {
	defer func() {
		outcome := "accepted"
		switch {
		case errors.As(err, new(*frontend.Error)):
			outcome = "refused"
		case err != nil:
			outcome = "failed"
		case r.DryRun:
			outcome = "dry_run"
		}
		a.requests.WithLabelValues(outcome).Inc()
	}()
	if err := a.checkEnabled(); err != nil {
		return nil, err
	}
	q, err := read()
	if err != nil {
		return nil, err
	}
	now := time.Now().UTC()
	r, ids, err := q.check(now)
	if err != nil {
		return nil, err
	}
	// Other requests ignore the header without multitenancy. Here that would select everybody's traces.
	if r.Kind != deletion.ByIDs && !a.o.Multitenancy && c.org != "" && c.org != string(tenant.Single) {
		return nil, badRequest("multitenancy is off, so there is no tenant %.150q: all spans belong to %s, whatever header they were sent with; leave out the tenant to select among them all", c.org, tenant.Single)
	}
	r.ID, r.Tenant, r.User, r.Created = ulid.Make(), c.tenant, c.name(q.User), now
	if !r.DryRun {
		r.Deadline = now.Add(a.cfg.Deadline)
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if r.DryRun && a.o.Clock != nil { // its age counts from the time in its ID
		behind, _ := a.o.Clock.Behind(ctx) // it cannot be created without the store either
		r.ID = ulid.MustNewDefault(now.Add(behind))
	}
	if a.o.Unreachable != nil {
		r.Unreachable = a.o.Unreachable(ctx, r.Tenant)
	}
	if err := create(ctx, c.store, r, ids); err != nil {
		return nil, err
	}
	failpoint.Reach("deletion-created")
	a.o.Logger.Info("deletion requested", "tenant", r.Tenant, "deletion", r.ID, "by", r.User, "kind", r.Kind, "dry_run", r.DryRun, "trace_ids", r.Traces.Count(), "query_hash", r.QueryHash)
	a.o.Notify(r.Tenant)
	return r, nil
}

func create(ctx context.Context, store backend.Store, r *deletion.Record, ids []trace.ID) error {
	waiting, err := deletion.Unmatched(ctx, store, r.Tenant)
	if err != nil {
		return err
	}
	if len(waiting) >= maxUnmatched {
		return &frontend.Error{Code: http.StatusTooManyRequests, Msg: fmt.Sprintf("%d deletions of this tenant are still matching: try again later, and put many trace IDs into one request", len(waiting))}
	}
	if r.Query != "" {
		if r.QueryHash, err = deletion.KeyedHash(ctx, store, r.Tenant, r.Query); err != nil {
			return err
		}
	}
	b, err := deletion.NewBuilder(ctx, store, r.Tenant, r.ID, deletion.IDs{})
	if err == nil {
		err = b.Add(ctx, ids)
	}
	if err == nil {
		r.Traces, err = b.Save(ctx)
	}
	if err == nil {
		err = deletion.MarkRecent(ctx, store, r.Tenant, r.ID)
	}
	if err != nil {
		return err
	}
	return deletion.Create(ctx, store, r)
}

// await returns a record when it has left the state Matching, or after a time. The request is stored, so an
// error only ends the waiting.
func (a *API) await(ctx context.Context, c *caller, r *deletion.Record, patience time.Duration) *deletion.Record {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	backoff := wait.Backoff{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}
	for r.State == deletion.Matching && backoff.Sleep(ctx) {
		if newer, err := deletion.Get(ctx, c.store, r.Tenant, r.ID); err == nil {
			r = newer
		}
	}
	return r
}

// cancel ends a request that has hidden nothing yet.
func (a *API) cancel(ctx context.Context, c *caller, id ulid.ULID) (*deletion.Record, error) {
	r, err := deletion.Update(ctx, c.store, c.tenant, id, func(r *deletion.Record) error {
		switch {
		case r.State == deletion.Canceled:
		case r.State == deletion.Failed, r.DryRun && !r.State.Open():
			return &frontend.Error{Code: http.StatusConflict, Msg: "this request has already ended, and has deleted nothing"}
		case r.State != deletion.Matching || r.Match.Committing:
			return &frontend.Error{Code: http.StatusConflict, Msg: "this deletion has already taken effect, and cannot be undone"}
		default:
			r.Close(deletion.Canceled, time.Now())
			r.Traces.Runs = nil
		}
		return nil
	})
	if err == nil {
		a.o.Logger.Info("deletion canceled", "tenant", c.tenant, "deletion", id, "by", c.name(""))
		a.o.Notify(c.tenant)
	}
	return r, err
}

// expedite asks for the bytes of an open deletion to be removed as fast as possible.
func (a *API) expedite(ctx context.Context, c *caller, id ulid.ULID) (*deletion.Record, error) {
	return deletion.Update(ctx, c.store, c.tenant, id, func(r *deletion.Record) error {
		r.Now = r.Now || r.State.Open()
		return nil
	})
}

// statusOf returns the HTTP status and the message for an error.
func (a *API) statusOf(ctx context.Context, err error) (code int, message string) {
	var own *frontend.Error
	switch {
	case errors.As(err, &own):
		return own.Code, own.Msg
	case errors.Is(err, backend.ErrNotFound):
		return http.StatusNotFound, "this tenant has no deletion with that ID; a dry run is kept for a day"
	case ctx.Err() != nil:
		return frontend.StatusClientGone, "the client is gone"
	}
	a.o.Logger.Error("cannot read or write the deletions in the store", "err", err)
	if errors.Is(err, deletion.ErrDamaged) {
		return http.StatusInternalServerError, err.Error()
	}
	return http.StatusServiceUnavailable, err.Error() + "; list the deletions to see whether the request was stored"
}
