// Package derived computes two fields of a span that nobody sends: its operation and its weight.
//
// Both are pure functions of the span and of the tenant's Rules, so they do not depend on where the span
// is stored. A block records the rules by which its rollups were counted. A query with other rules scans
// the block instead.
package derived

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// The versions of the built-in functions. A change of any result needs a new version, because blocks and
// other processes would otherwise mix old and new results.
const (
	operationsVersion = "1"
	weightsVersion    = "1"
)

// Config is the part of a tenant's settings that Rules are compiled from. See limits.Metrics. Blocks store
// it as JSON, so the tags must not change.
type Config struct {
	OperationPatterns []string `json:"operation_patterns,omitempty"`
	WeightAttribute   string   `json:"weight_attribute,omitempty"`
	WeightAttributeIs string   `json:"weight_attribute_is,omitempty"`
}

// ConfigError says why a key of a Config is invalid.
type ConfigError struct{ Key, Problem string }

func (e *ConfigError) Error() string { return e.Key + ": " + e.Problem }

// Rules are a tenant's rules for operations and weights. They are immutable, and nil means the defaults.
type Rules struct {
	config       Config
	patterns     []pattern
	weightFields []storage.Field // a span's weight is in the first of these that it has

	text, operationsID, weightsID string
	mixed                         Parts
}

// Compile checks a configuration. It returns nil for the defaults. An error is a *ConfigError.
func Compile(c Config) (_ *Rules, err error) {
	r := &Rules{operationsID: operationsVersion, weightsID: weightsVersion}
	if r.patterns, err = compilePatterns(c.OperationPatterns); err != nil {
		return nil, &ConfigError{"operation_patterns", err.Error()}
	}
	if r.weightFields, err = c.compileWeights(); err != nil {
		return nil, err
	}
	if len(r.patterns) == 0 && len(r.weightFields) == 0 {
		return nil, nil
	}
	if c.OperationPatterns = slices.Clone(c.OperationPatterns); len(r.patterns) > 0 {
		r.operationsID += "-" + digest(c.OperationPatterns...)
	}
	if len(r.weightFields) > 0 {
		r.weightsID += "-" + digest(c.WeightAttribute, c.WeightAttributeIs)
	}
	text, err := json.Marshal(c)
	r.config, r.text = c, string(text)
	return r, err
}

// digest returns the first 8 bytes of the SHA-256 of some texts, in hexadecimal. Each text is preceded by
// its length in decimal and a colon.
func digest(texts ...string) string {
	var all []byte
	for _, t := range texts {
		all = fmt.Appendf(all, "%d:%s", len(t), t)
	}
	sum := sha256.Sum256(all)
	return fmt.Sprintf("%x", sum[:8])
}

var defaults = &Rules{operationsID: operationsVersion, weightsID: weightsVersion}

func (r *Rules) orDefaults() *Rules {
	if r == nil {
		return defaults
	}
	return r
}

// Config returns the configuration, in which the weight attribute begins with "span.", "resource." or ".".
func (r *Rules) Config() Config { return r.orDefaults().config }

// String encodes the rules for Parse. It is empty for the defaults.
func (r *Rules) String() string { return r.orDefaults().text }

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
func (r *Rules) OperationsID() string { return r.orDefaults().operationsID }

// WeightsID identifies the function that gives spans their weights.
func (r *Rules) WeightsID() string { return r.orDefaults().weightsID }

// ID identifies both functions.
func (r *Rules) ID() string { return r.OperationsID() + "/" + r.WeightsID() }

// Parts is a set of the two parts of Rules.
type Parts struct{ Operations, Weights bool }

// Shared returns the rules for a query over two tenants: the patterns that both have, and the weight
// attribute if they name the same.
func (r *Rules) Shared(o *Rules) *Rules {
	r, o = r.orDefaults(), o.orDefaults()
	mixed := Parts{
		Operations: r.mixed.Operations || o.mixed.Operations || r.operationsID != o.operationsID,
		Weights:    r.mixed.Weights || o.mixed.Weights || r.weightsID != o.weightsID,
	}
	c := r.config
	c.OperationPatterns = slices.DeleteFunc(slices.Clone(c.OperationPatterns), func(p string) bool {
		return !slices.Contains(o.config.OperationPatterns, p)
	})
	if mixed.Weights {
		c.WeightAttribute = ""
	}
	compiled, _ := Compile(c) // a part of a valid configuration is valid
	if mixed == (Parts{}) {
		return compiled
	}
	shared := *compiled.orDefaults()
	shared.mixed = mixed
	return &shared
}

// Mixed returns the parts in which the tenants of Shared rules differ. An answer that depends on such a
// part must say so.
func (r *Rules) Mixed() Parts { return r.orDefaults().mixed }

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
