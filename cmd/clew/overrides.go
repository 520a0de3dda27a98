package main

import (
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// maxOverrides limits the body of a request to /api/overrides.
const maxOverrides = 256 << 10

// overrides reads and changes the overrides of one tenant. ETags prevent concurrent writers from
// overwriting each other.
func (o *ops) overrides(w http.ResponseWriter, r *http.Request) {
	if len(r.Header.Values(tenant.NamespacesHeader)) > 0 {
		http.Error(w, "namespace-restricted users cannot see the overrides, which name the services and routes of all namespaces", http.StatusForbidden)
		return
	}
	id, code, err := o.tenantOf(r)
	if err != nil {
		http.Error(w, err.Error(), code)
		return
	}
	if err := o.serveOverrides(w, r, id); err != nil {
		http.Error(w, err.Error(), statusOf(err))
	}
}

func (o *ops) serveOverrides(w http.ResponseWriter, r *http.Request, id tenant.ID) error {
	if err := checkOverridesRequest(r); err != nil {
		return &limits.InvalidError{Err: err}
	}
	var doc []byte
	var tag backend.Tag
	var err error
	if r.Method == http.MethodPost || r.Method == http.MethodPatch {
		if doc, err = io.ReadAll(http.MaxBytesReader(w, r.Body, maxOverrides)); err != nil {
			return &limits.InvalidError{Err: err}
		}
	}
	switch r.Method {
	case http.MethodPatch:
		doc, tag, err = o.limits.Patch(r.Context(), id, doc)
	case http.MethodPost, http.MethodDelete:
		old, ok := parseIfMatch(r.Header.Values("If-Match"))
		if !ok {
			return errNoIfMatch
		}
		if r.Method == http.MethodDelete {
			doc = nil
		}
		tag, err = o.limits.Replace(r.Context(), id, doc, old)
	default:
		doc, tag, err = o.limits.Stored(r.Context(), id)
		switch r.URL.Query().Get("scope") {
		case "", "api":
		case "merged":
			if errors.Is(err, limits.ErrNone) || errors.Is(err, limits.ErrNoStore) {
				tag, err = "", nil
			}
			doc = o.limits.Of(id).JSON()
		default:
			return &limits.InvalidError{Err: errors.New("parameter scope: want api (the overrides set through this API) or merged (the effective limits)")}
		}
	}
	if err != nil {
		return err
	}
	if r.Method != http.MethodDelete {
		w.Header().Set("ETag", etagOf(tag))
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(append(doc, '\n')) // the client may be gone
	}
	return nil
}

// checkOverridesRequest refuses a change with parts that would be ignored, such as the keys to delete.
func checkOverridesRequest(r *http.Request) error {
	ofTempo := []string{"scope", "skip-conflicting-overrides-check"}
	switch r.Method {
	case http.MethodDelete:
		return strict.OnlyParams(r, ofTempo...)
	case http.MethodPost, http.MethodPatch:
		return strict.Params(r, ofTempo...)
	}
	return nil
}

// tenantOf returns the tenant of a request. On an error it also returns the HTTP status.
func (o *ops) tenantOf(r *http.Request) (tenant.ID, int, error) {
	if !o.c.Multitenancy {
		return tenant.Single, 0, nil
	}
	id, err := tenant.Parse(strings.Join(r.Header.Values(tenant.Header), ","))
	if errors.Is(err, tenant.ErrMissing) {
		return "", http.StatusUnauthorized, err
	}
	return id, http.StatusBadRequest, err
}

var errNoIfMatch = errors.New("header If-Match is missing: put the ETag of GET /api/overrides there, or 0 if nothing was set yet")

// etagOf returns the ETag of the stored overrides, or "0" if there are none.
func etagOf(tag backend.Tag) string {
	if tag == "" {
		return `"0"`
	}
	return `"` + hex.EncodeToString([]byte(tag)) + `"`
}

// parseIfMatch parses If-Match, which is an ETag, or 0 if the client expects no overrides.
func parseIfMatch(ifMatch []string) (backend.Tag, bool) {
	if len(ifMatch) != 1 || ifMatch[0] == "" {
		return "", false
	}
	etag := strings.Trim(strings.TrimPrefix(ifMatch[0], "W/"), `"`) // compressing proxies make ETags weak
	if etag == "0" {
		return "", true
	}
	tag, err := hex.DecodeString(etag)
	if err != nil {
		return "no state of ours", true
	}
	return backend.Tag(tag), true
}

func statusOf(err error) int {
	var bad *limits.InvalidError
	switch {
	case errors.Is(err, errNoIfMatch):
		return http.StatusPreconditionRequired
	case errors.Is(err, limits.ErrChanged):
		return http.StatusPreconditionFailed
	case errors.Is(err, limits.ErrNone):
		return http.StatusNotFound
	case errors.Is(err, limits.ErrNoStore), errors.Is(err, backend.ErrNoConditions):
		return http.StatusNotImplemented
	case errors.As(err, &bad):
		return http.StatusBadRequest
	}
	return http.StatusServiceUnavailable
}
