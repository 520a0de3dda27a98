package clewapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/frontend/savedqueries"
	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// maxSavedBody is large enough for the longest query with every character escaped.
const maxSavedBody = 64 << 10

// queriesAnswer is the team's queries, and whether the caller may change them.
type queriesAnswer struct {
	Queries []savedqueries.Query `json:"queries"`
	MaySave bool                 `json:"maySave"`
	Reason  string               `json:"reason,omitempty"` // why MaySave is false
}

// queryRequest is a query to save.
type queryRequest struct {
	Name string `json:"name"`
	savedqueries.View
	// Replace allows it to replace a query of the same name.
	Replace bool `json:"replace,omitempty"`
}

type teamQueries struct {
	open func() (*savedqueries.Store, error)
	log  *slog.Logger
}

// SavedQueries returns the routes for saved queries. An error from open is shown to users, and must
// explain why this process has no store for them, or none yet.
func SavedQueries(open func() (*savedqueries.Store, error), log *slog.Logger) []Route {
	q := teamQueries{open, log}
	return []Route{
		{"GET /api/clew/queries", q.list, apispec.Operation{
			ID: "listQueries", Summary: "The tenant's saved queries", Returns: "queriesAnswer",
		}},
		{"PUT /api/clew/queries", q.save, apispec.Operation{
			ID: "saveQuery", Summary: "Saves a query", Body: "queryRequest", Returns: "queriesAnswer",
			Errors: map[int]string{http.StatusConflict: "The name is taken, and `replace` is not true."},
		}},
		{"DELETE /api/clew/queries/{id}", q.remove, apispec.Operation{
			ID: "deleteQuery", Summary: "Deletes a saved query", Params: []apispec.Param{apispec.Text("id", "The ID of the query.")}, Returns: "queriesAnswer",
		}},
	}
}

// queryAuthor is the user information that the gateway sends. It is zero without a gateway.
type queryAuthor struct {
	User     string `json:"user"`
	ReadOnly string `json:"readOnly"` // why the user may not save
}

func authorOf(r *http.Request) (c queryAuthor) {
	_ = json.Unmarshal([]byte(r.Header.Get(tenant.AccountHeader)), &c) // there is none without a gateway
	return c
}

// storeFor returns the store, or an error that explains why this request cannot use it.
func (q teamQueries) storeFor(r *http.Request, t tenant.ID) (*savedqueries.Store, error) {
	switch {
	case t.Many():
		return nil, &frontend.Error{Code: http.StatusBadRequest, Msg: "the team's queries belong to one tenant: open only that tenant to see or change them"}
	case redact.FromContext(r.Context()) != nil:
		return nil, &frontend.Error{Code: http.StatusForbidden, Msg: "namespace-restricted users cannot see or change the team's queries, which may mention data that is hidden from them"}
	}
	s, err := q.open()
	if err != nil {
		return nil, &frontend.Error{Code: http.StatusServiceUnavailable, Msg: err.Error()}
	}
	return s, nil
}

func (q teamQueries) list(r *http.Request, t tenant.ID) (any, error) {
	s, why := q.storeFor(r, t)
	if why != nil {
		return queriesAnswer{Queries: []savedqueries.Query{}, Reason: why.Error()}, nil
	}
	all, err := s.List(r.Context(), t)
	reason := authorOf(r).ReadOnly
	return queriesAnswer{all, reason == "", reason}, err
}

func (q teamQueries) save(r *http.Request, t tenant.ID) (any, error) {
	s, err := q.storeFor(r, t)
	if err != nil {
		return nil, err
	}
	body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxSavedBody))
	if errors.As(err, new(*http.MaxBytesError)) {
		return nil, &frontend.Error{Code: http.StatusRequestEntityTooLarge, Msg: "the body is larger than 64 KiB: save a shorter query"}
	}
	var sent struct {
		queryRequest
		ID, By, At json.RawMessage // a client may send back a query of the list
	}
	if err == nil {
		err = json.Unmarshal(bom.Decode(body), &sent)
	}
	if err == nil && sent.Replace {
		err = cmp.Or(strict.Params(r), strict.JSON(body, &sent, "ID", "By", "At"))
	}
	if err != nil {
		return nil, &frontend.Error{Code: http.StatusBadRequest, Msg: `want JSON such as {"name": "errors", "query": "{ status = error }"}: ` + err.Error()}
	}
	query, err := savedqueries.NewQuery(sent.Name, sent.View, authorOf(r).User, time.Now())
	if err != nil {
		return nil, err
	}
	all, err := s.Save(r.Context(), t, query, sent.Replace)
	if err == nil {
		q.log.Info("query saved", "tenant", t, "id", query.ID, "name", query.Name, "by", query.By)
	}
	return queriesAnswer{Queries: all, MaySave: true}, err
}

func (q teamQueries) remove(r *http.Request, t tenant.ID) (any, error) {
	s, err := q.storeFor(r, t)
	if err != nil {
		return nil, err
	}
	if err := strict.OnlyParams(r); err != nil {
		return nil, badRequest(err)
	}
	all, err := s.Delete(r.Context(), t, r.PathValue("id"))
	if err == nil {
		q.log.Info("saved query deleted", "tenant", t, "id", r.PathValue("id"), "by", authorOf(r).User)
	}
	return queriesAnswer{Queries: all, MaySave: true}, err
}

func badRequest(err error) error {
	return &frontend.Error{Code: http.StatusBadRequest, Msg: err.Error()}
}
