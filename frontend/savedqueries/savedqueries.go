// Package savedqueries keeps the TraceQL queries that the readers of a tenant share. They are one small
// object of the store, which any frontend replaces by a conditional write: changes that meet are made one
// after the other, and none is lost.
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
	// MaxQueries is how many a tenant may have.
	MaxQueries = 200

	// object is their name among the states of the tenant, and version that of its data.
	object  = "queries"
	version = 1

	attempts = 30
)

// stored is the data of the object, as JSON.
type stored struct {
	Queries []Query `json:"queries"`
}

// Store has the queries of all tenants. It is safe for concurrent use. Errors of callers are
// *frontend.Error.
type Store struct {
	store backend.Store
	// writeMu is held for a change: a store without conditional writes has one process, and no other guard.
	writeMu sync.Mutex
}

// New returns the queries that are kept in store.
func New(store backend.Store) *Store { return &Store{store: store} }

// List returns the queries of a tenant, by name.
func (s *Store) List(ctx context.Context, t tenant.ID) ([]Query, error) {
	return load(ctx, duty.NewState(s.store, t, object))
}

// Save adds a query of NewQuery, and returns all. Another one of the same name is replaced if replace says so,
// else that is an error.
func (s *Store) Save(ctx context.Context, t tenant.ID, q Query, replace bool) ([]Query, error) {
	return s.change(ctx, t, func(all []Query) ([]Query, error) {
		at := slices.IndexFunc(all, func(o Query) bool { return o.ID == q.ID })
		switch {
		case at >= 0 && (replace || all[at].Query == q.Query):
			all[at] = q
		case at >= 0:
			return nil, &frontend.Error{Code: http.StatusConflict, Msg: fmt.Sprintf("the team has another query named %q: choose another name, or replace it", all[at].Name)}
		case len(all) >= MaxQueries:
			return nil, &frontend.Error{Code: http.StatusConflict, Msg: fmt.Sprintf("the team has %d queries, as many as are kept: delete one first", len(all))}
		default:
			all = append(all, q)
		}
		slices.SortFunc(all, func(a, b Query) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
		return all, nil
	})
}

// Delete removes a query, and returns those that are left. One that is not there is no error.
func (s *Store) Delete(ctx context.Context, t tenant.ID, id string) ([]Query, error) {
	return s.change(ctx, t, func(all []Query) ([]Query, error) {
		return slices.DeleteFunc(all, func(q Query) bool { return q.ID == id }), nil
	})
}

// change applies how to the newest list until no other write is in the way. how may meet its own result,
// if the answer to a write was lost.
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
	return nil, &frontend.Error{Code: http.StatusServiceUnavailable, Msg: "others change the team's queries all the time: try again"}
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

// load never takes what it cannot read for an empty list: the next change would replace it.
func load(ctx context.Context, state *duty.State) ([]Query, error) {
	data, found, err := state.Load(ctx, version)
	s := stored{Queries: []Query{}}
	if err == nil && found > 0 {
		if err = json.Unmarshal(data, &s); err != nil {
			err = fmt.Errorf("read the team's queries: %w: %w", duty.ErrDamaged, err)
		}
	}
	if errors.Is(err, duty.ErrDamaged) {
		err = fmt.Errorf("%w: restore the object, or delete it to begin anew", err)
	}
	return s.Queries, err
}
