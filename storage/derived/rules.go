// Package derived computes two fields of a span that nobody sends: its operation and its weight.
//
// Both are pure functions of the span and of the tenant's Rules, so they do not depend on where the span
// is stored. A block records the rules by which its rollups were counted. A query with other rules scans
// the block instead.
package derived

import (
	"context"
	"encoding/json"
	"fmt"
)

// Config is the part of a tenant's settings that Rules are compiled from.
type Config struct{}

// Rules are a tenant's rules for operations and weights. They are immutable, and nil means the defaults.
type Rules struct {
	config Config
}

// Compile checks a configuration. It returns nil for the defaults.
func Compile(c Config) (*Rules, error) { return nil, nil }

// String encodes the rules for Parse. It is empty for the defaults.
func (r *Rules) String() string {
	if r == nil {
		return ""
	}
	b, _ := json.Marshal(r.config) // it has only strings
	return string(b)
}

// Parse decodes the result of String.
func Parse(text string) (*Rules, error) {
	var c Config
	if text != "" {
		if err := json.Unmarshal([]byte(text), &c); err != nil {
			return nil, fmt.Errorf("rules for operations and weights: %w", err)
		}
	}
	return Compile(c)
}

// OperationsID identifies the function that gives spans their operations: its version, and the tenant's
// patterns.
func (r *Rules) OperationsID() string { return "1" }

// WeightsID identifies the function that gives spans their weights.
func (r *Rules) WeightsID() string { return "1" }

// ID identifies both functions.
func (r *Rules) ID() string { return r.OperationsID() + "/" + r.WeightsID() }

type rulesKey struct{}

// NewContext returns a context in which spans get their operations and weights by the given rules.
func NewContext(ctx context.Context, r *Rules) context.Context {
	return context.WithValue(ctx, rulesKey{}, r)
}

// FromContext returns the rules of a context.
func FromContext(ctx context.Context) *Rules {
	r, _ := ctx.Value(rulesKey{}).(*Rules)
	return r
}
