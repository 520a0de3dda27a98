// Package savedqueries stores the TraceQL queries that a tenant's users share. They are kept in one small
// object per tenant, which any frontend can replace with a conditional write. Concurrent changes are
// therefore applied in sequence, and none is lost.
package savedqueries

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/cluster/duty"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// MaxQueries is the maximum number of saved queries per tenant.
	MaxQueries = 200

	// object is the name of the tenant's state object, and version is the version of its format.
	object  = "queries"
	version = 1

	attempts = 30
)

// stored is the JSON content of the object.
type stored struct {
	Queries []Query `json:"queries"`
}

// Store holds the saved queries of all tenants. It is safe for concurrent use. Errors that the caller
// caused are of type *frontend.Error.
type Store struct {
	store backend.Store
	// writeMu serializes changes. It is the only protection on a store without conditional writes, which
	// only one process uses.
	writeMu sync.Mutex
}

// New returns a Store that keeps its queries in store.
func New(store backend.Store) *Store { return &Store{store: store} }

// List returns the queries of a tenant, sorted by name.
func (s *Store) List(ctx context.Context, t tenant.ID) ([]Query, error) {
	return load(ctx, duty.NewState(s.store, t, object))
}

// Save adds a query that NewQuery returned, and returns all of the tenant's queries. If a different query
// has the same name, Save replaces it if replace is set, and fails otherwise.
func (s *Store) Save(ctx context.Context, t tenant.ID, q Query, replace bool) ([]Query, error) {
	return s.change(ctx, t, func(all []Query) ([]Query, error) {
		at := slices.IndexFunc(all, func(o Query) bool { return o.ID == q.ID })
		switch {
		case at >= 0 && (replace || all[at].Query == q.Query):
			all[at] = q
		case at >= 0:
			return nil, &frontend.Error{Code: http.StatusConflict, Msg: fmt.Sprintf("the team has another query named %q: choose another name, or replace it", all[at].Name)}
		case len(all) >= MaxQueries:
			return nil, &frontend.Error{Code: http.StatusConflict, Msg: fmt.Sprintf("the team has %d queries, which is the maximum: delete one first", len(all))}
		default:
			all = append(all, q)
		}
		slices.SortFunc(all, func(a, b Query) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
		return all, nil
	})
}

// Delete removes a query and returns the remaining ones. Deleting a query that does not exist is not an
// error.
func (s *Store) Delete(ctx context.Context, t tenant.ID, id string) ([]Query, error) {
	return s.change(ctx, t, func(all []Query) ([]Query, error) {
		return slices.DeleteFunc(all, func(q Query) bool { return q.ID == id }), nil
	})
}

// change applies how to the latest list, and retries when another write conflicts. how must be idempotent:
// it sees its own result if the response to a write was lost.
func (s *Store) change(ctx context.Context, t tenant.ID, how func([]Query) ([]Query, error)) ([]Query, error) {
	for attempt := range attempts {
		all, err := s.try(ctx, t, how)
		if !errors.Is(err, duty.ErrTakenOver) && !errors.Is(err, backend.ErrConflict) {
			return all, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(rand.N(time.Duration(attempt+1) * 10 * time.Millisecond)):
		}
	}
	return nil, &frontend.Error{Code: http.StatusServiceUnavailable, Msg: "too many concurrent changes to the team's queries: try again"}
}

func (s *Store) try(ctx context.Context, t tenant.ID, how func([]Query) ([]Query, error)) ([]Query, error) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	state := duty.NewState(s.store, t, object)
	before, err := load(ctx, state)
	if err != nil {
		return nil, err
	}
	all, err := how(slices.Clone(before))
	if err != nil || slices.Equal(all, before) {
		return all, err
	}
	data, err := json.Marshal(stored{all})
	if err != nil {
		return nil, err
	}
	return all, state.Save(ctx, version, data)
}

// load reads the queries. It never treats an unreadable object as an empty list, because the next change
// would then overwrite the object.
func load(ctx context.Context, state *duty.State) ([]Query, error) {
	data, found, err := state.Load(ctx, version)
	s := stored{Queries: []Query{}}
	if err == nil && found > 0 {
		if err = json.Unmarshal(data, &s); err != nil {
			err = fmt.Errorf("read the team's queries: %w: %w", duty.ErrDamaged, err)
		}
	}
	if errors.Is(err, duty.ErrDamaged) {
		err = fmt.Errorf("%w: restore the object, or delete it to start over", err)
	}
	return s.Queries, err
}
