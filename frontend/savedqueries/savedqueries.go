// Package savedqueries stores the TraceQL queries that a tenant's users share. They are kept in one small
// object per tenant, which any frontend can replace with a conditional write. Concurrent changes are
// therefore applied in sequence, and none is lost.
package savedqueries

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// MaxQueries is the maximum number of saved queries per tenant.
	MaxQueries = 200

	// object is the name of the tenant's state object, and version is the version of its format.
	object  = "queries"
	version = 1
)

// stored is the JSON content of the object.
type stored struct {
	Queries []Query `json:"queries"`
}

// Store holds the saved queries of all tenants. It is safe for concurrent use. Errors that the caller
// caused are of type *frontend.Error.
type Store struct {
	store backend.Store
	// writeMu keeps the changes of this process from conflicting with each other.
	writeMu sync.Mutex
}

// New returns a Store that keeps its queries in store.
func New(store backend.Store) *Store { return &Store{store: store} }

// List returns the queries of a tenant, sorted by name.
func (s *Store) List(ctx context.Context, t tenant.ID) ([]Query, error) {
	return result(s.doc(t).Read(ctx, s.store))
}

// Save adds a query that NewQuery returned, and returns all of the tenant's queries. If a different query
// has the same name, Save replaces it if replace is set, and fails otherwise.
func (s *Store) Save(ctx context.Context, t tenant.ID, q Query, replace bool) ([]Query, error) {
	return s.change(ctx, s.doc(t), func(all []Query) ([]Query, error) {
		at := slices.IndexFunc(all, func(o Query) bool { return o.ID == q.ID })
		switch {
		case at >= 0 && (replace || all[at].View == q.View):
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
	return s.change(ctx, s.doc(t), func(all []Query) ([]Query, error) {
		return slices.DeleteFunc(all, func(q Query) bool { return q.ID == id }), nil
	})
}

// change applies how to the latest list, and retries when another write conflicts. how must be idempotent:
// it sees its own result if the response to a write was lost.
func (s *Store) change(ctx context.Context, doc document.Doc[[]Query], how func([]Query) ([]Query, error)) ([]Query, error) {
	return result(doc.Update(ctx, s.store, func(before []Query) ([]Query, bool, error) {
		all, err := how(slices.Clone(before))
		return all, !slices.Equal(all, before), err
	}))
}

func (s *Store) doc(t tenant.ID) document.Doc[[]Query] {
	marshal := func(all []Query) ([]byte, uint32, error) {
		data, err := json.Marshal(stored{all})
		return data, version, err
	}
	unmarshal := func(data []byte) ([]Query, error) {
		var content stored
		err := json.Unmarshal(data, &content)
		return content.Queries, err
	}
	doc := duty.Document(t, object, version, marshal, unmarshal)
	doc.Lock = &s.writeMu
	return doc
}

// result converts the outcome of a read or an update into what the API returns.
func result(v document.Version[[]Query], err error) ([]Query, error) {
	switch {
	case errors.Is(err, document.ErrBusy):
		return nil, &frontend.Error{Code: http.StatusServiceUnavailable, Msg: "too many concurrent changes to the team's queries: try again"}
	case errors.Is(err, duty.ErrDamaged):
		return nil, fmt.Errorf("%w: restore the object, or delete it to start over", err)
	case err == nil && v.Value == nil:
		return []Query{}, nil
	}
	return v.Value, err
}
