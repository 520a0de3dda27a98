package importer

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// LimitsOf returns a tenant's limits, including the overrides in the store. If those are slow to read or
// invalid, a running process logs that and goes on without them. An import must not, because it would store
// attributes that the overrides drop.
func LimitsOf(ctx context.Context, c limits.Config, store backend.Store, id tenant.ID) (*limits.Limits, error) {
	var logged strings.Builder
	patient := &patientStore{Store: store, ctx: ctx}
	source, err := limits.New(c, limits.Options{Store: patient, Logger: slog.New(slog.NewTextHandler(&logged, &slog.HandlerOptions{Level: slog.LevelError}))})
	if err != nil {
		return nil, err
	}
	_, _, _ = source.Stored(ctx, id) // fills patient. Of logs the same error
	l := source.Of(id)
	if _, why, failed := strings.Cut(logged.String(), " err="); failed {
		return nil, fmt.Errorf("read the overrides of tenant %s: %s", id, strings.TrimSpace(why))
	}
	return l, ctx.Err()
}

// patientStore reads each object once, without the caller's timeout.
type patientStore struct {
	backend.Store
	ctx context.Context
	key string
	raw []byte
	tag backend.Tag
	err error
}

// Read implements backend.Store.
func (s *patientStore) Read(_ context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	if key != s.key {
		s.key = key
		s.raw, s.tag, s.err = s.Store.Read(s.ctx, key, "")
	}
	if s.err == nil && known == s.tag {
		return nil, known, backend.ErrNotModified
	}
	return s.raw, s.tag, s.err
}
