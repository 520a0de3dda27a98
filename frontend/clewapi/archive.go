package clewapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/frontend/archived"
	"github.com/clewtrace/clew/internal/bom"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// maxArchiveBody is large enough for the longest note with every character escaped.
const maxArchiveBody = 16 << 10

// archiveAnswer lists archived traces, and says whether the caller may change the archive.
type archiveAnswer struct {
	answer
	Traces    []archive.Entry `json:"traces"`
	MayChange bool            `json:"mayChange"`
	// ReadOnly explains why MayChange is false.
	ReadOnly  string `json:"readOnly,omitempty"`
	MaxTraces int    `json:"maxTraces"`
	MaxBytes  int64  `json:"maxBytes"`
}

// archiveRequest has the notes that are kept with an archived trace.
type archiveRequest struct {
	// By is who asks. The gateway replaces it with the authenticated user.
	By     string `json:"by,omitempty"`
	Reason string `json:"reason,omitempty"`
}

type archiveRoutes struct{ s *archived.Service }

// Archive returns the routes of the archive.
func Archive(s *archived.Service) []Route {
	a := archiveRoutes{s}
	id := apispec.Text("id", "The ID of a trace.")
	by := apispec.Text("by", "Who asks. The gateway replaces it with the authenticated user.")
	return []Route{
		{"GET /api/clew/archive", a.list, apispec.Operation{
			ID: "listArchive", Summary: "The archived traces", Manual: "docs/archive.md", Returns: "archiveAnswer",
		}},
		{"GET /api/clew/archive/{id}", a.one, apispec.Operation{
			ID: "getArchived", Summary: "The archive, with only one trace or none", Params: []apispec.Param{id}, Returns: "archiveAnswer",
		}},
		{"PUT /api/clew/archive/{id}", a.add, apispec.Operation{
			ID: "archiveTrace", Summary: "Archives a trace", Body: "archiveRequest", OptionalBody: true, Returns: "archiveAnswer",
			Params: []apispec.Param{id, by, apispec.Text("reason", "Why it is kept, unless the body says so.")},
			Errors: map[int]string{
				http.StatusNotFound:              "The trace is not stored.",
				http.StatusConflict:              "The archive is full.",
				http.StatusRequestEntityTooLarge: "The trace is too large.",
			},
		}},
		{"DELETE /api/clew/archive/{id}", a.release, apispec.Operation{
			ID: "releaseTrace", Summary: "Releases a trace from the archive", Params: []apispec.Param{id, by}, Returns: "archiveAnswer",
			Errors: map[int]string{http.StatusNotFound: "The trace is not archived."},
		}},
	}
}

func (a archiveRoutes) answer(r *http.Request, entries ...archive.Entry) *archiveAnswer {
	why, limits := accountOf(r).ReadOnly, a.s.Limits()
	out := &archiveAnswer{Traces: append([]archive.Entry{}, entries...), MayChange: why == "", ReadOnly: why, MaxTraces: limits.MaxTraces, MaxBytes: int64(limits.MaxBytes)}
	for i := range out.Traces {
		out.Traces[i].Object, out.Traces[i].After = "", 0
	}
	return out
}

func accountOf(r *http.Request) frontend.Account {
	return frontend.ParseAccount(r.Header.Get(tenant.AccountHeader))
}

func archivedID(r *http.Request) (trace.ID, error) {
	id, err := trace.ParseID(r.PathValue("id"))
	if err != nil {
		return id, frontend.BadParam("id", "%.40q: want a trace ID of 1 to 32 hexadecimal digits", r.PathValue("id"))
	}
	return id, nil
}

func (a archiveRoutes) list(r *http.Request, t tenant.ID) (any, error) {
	entries, err := a.s.List(r.Context(), t)
	if err != nil {
		return nil, err
	}
	return a.answer(r, entries...), nil
}

// one lists a single trace, or none. Every trace page asks, so a user without access to the archive gets an
// explanation instead of an error.
func (a archiveRoutes) one(r *http.Request, t tenant.ID) (any, error) {
	id, err := archivedID(r)
	if err != nil {
		return nil, err
	}
	if why := a.s.Check(r.Context(), t); why != nil {
		return &archiveAnswer{Traces: []archive.Entry{}, ReadOnly: why.Error()}, nil
	}
	e, err := a.s.Entry(r.Context(), t, id)
	if err != nil {
		return nil, err
	} else if e == nil {
		return a.answer(r), nil
	}
	return a.answer(r, *e), nil
}

func (a archiveRoutes) add(r *http.Request, t tenant.ID) (any, error) {
	id, err := archivedID(r)
	if err != nil {
		return nil, err
	}
	var sent archiveRequest
	body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxArchiveBody))
	if body = bytes.TrimSpace(bom.Decode(body)); err == nil && len(body) > 0 {
		err = json.Unmarshal(body, &sent)
	}
	if err != nil {
		return nil, &frontend.Error{Code: http.StatusBadRequest, Msg: `want no body, or up to 16 KiB of JSON such as {"reason": "incident 42"}: ` + err.Error()}
	}
	v := r.URL.Query()
	e, c, err := a.s.Add(r.Context(), t, id, cmp.Or(accountOf(r).User, sent.By, v.Get("by")), cmp.Or(sent.Reason, v.Get("reason")))
	if err != nil {
		return nil, err
	}
	out := a.answer(r, e)
	out.addCompleteness(&c)
	return out, nil
}

func (a archiveRoutes) release(r *http.Request, t tenant.ID) (any, error) {
	id, err := archivedID(r)
	if err != nil {
		return nil, err
	}
	if err := strict.OnlyParams(r, "by"); err != nil {
		return nil, badRequest(err)
	}
	// Without multitenancy the header is ignored, so the request would release a trace of another tenant than it names.
	if org := r.Header.Get(tenant.Header); t == tenant.Single && org != "" && org != string(t) {
		return nil, badRequest(fmt.Errorf("multitenancy is off, so there is no tenant %.150q: all archived traces belong to %s; leave out the tenant to release one", org, t))
	}
	if err := a.s.Release(r.Context(), t, id, cmp.Or(accountOf(r).User, r.URL.Query().Get("by"))); err != nil {
		return nil, err
	}
	return a.answer(r), nil
}
