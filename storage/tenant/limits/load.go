package limits

import (
	"context"
	"errors"
	"fmt"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

// Load returns a tenant's limits, including the overrides in the store, for a command that reads them once.
// If the overrides are slow to read or invalid, a Source goes on without them. Load waits, or fails.
func Load(ctx context.Context, cfg Config, store backend.Store, id tenant.ID) (*Limits, error) {
	s, err := New(cfg, Options{Store: store})
	if err != nil {
		return nil, err
	}
	l, err := s.withStored(ctx, id.Owner())
	if err != nil {
		return nil, fmt.Errorf("read the overrides of tenant %s: %w", id, err)
	}
	ratios, err := ratiosDoc(id.Owner()).Read(ctx, store)
	if err != nil {
		return nil, fmt.Errorf("read the sampling ratios of tenant %s: %w", id, err)
	}
	l.weighBy(ratios.Value)
	if id.IsLogs() {
		return l.companion, nil
	}
	return l, nil
}

// LoadDerived is Load for a command that only reads spans. It returns the rules for operations and weights. Such a
// command hashes no attributes, so it does not need the secret that overrides with ingest.hash_attributes require.
func LoadDerived(ctx context.Context, cfg Config, store backend.Store, id tenant.ID) (*derived.Rules, error) {
	if cfg.HashKey == "" {
		cfg.HashKey = "unused"
	}
	l, err := Load(ctx, cfg, store, id)
	if err != nil {
		return nil, err
	}
	return l.Derived(), nil
}

func (s *Source) withStored(ctx context.Context, id tenant.ID) (*Limits, error) {
	doc, _, err := s.fetch(ctx, id, "")
	if errors.Is(err, backend.ErrNotFound) {
		return s.merged(s.file.Load().of(id)...)
	}
	if err != nil {
		return nil, err
	}
	stored, err := s.parse(doc)
	if err != nil {
		return nil, err
	}
	l, err := s.merged(s.file.Load().of(id, stored)...)
	if err == nil && errors.Is(errors.Join(l.misread...), errHashKey) {
		return nil, fmt.Errorf("ingest.hash_attributes: %w", errHashKey)
	}
	return l, err
}
