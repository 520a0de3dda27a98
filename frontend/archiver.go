package frontend

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Archive calls Options.Archive.
func (f *Frontend) Archive(ctx context.Context, t tenant.ID, id trace.ID, by, reason string) (storage.Completeness, error) {
	if f.opts.Archive == nil {
		return storage.Completeness{}, ErrNoArchive
	}
	return f.opts.Archive(ctx, t, id, by, reason)
}

// HasArchive reports whether Options.Archive is set.
func (f *Frontend) HasArchive() bool { return f.opts.Archive != nil }

// ErrNoArchive reports that Options.Archive is not set.
var ErrNoArchive = &Error{http.StatusNotImplemented, "this server has no archive"}

// ArchiveFunc archives a trace for a user, who may be unknown. The Completeness describes the lookup of
// its spans. Errors are as for Querier.
type ArchiveFunc func(ctx context.Context, t tenant.ID, id trace.ID, by, reason string) (storage.Completeness, error)

// Account is what the gateway says about a user in tenant.AccountHeader. It is zero without a gateway.
type Account struct {
	User string `json:"user"`
	// ReadOnly explains why the user may not change what the route shows. It is empty if the user may.
	ReadOnly string `json:"readOnly"`
}

// ParseAccount parses the value of tenant.AccountHeader.
func ParseAccount(header string) (a Account) {
	_ = json.Unmarshal([]byte(header), &a) // there is none without a gateway
	return a
}
