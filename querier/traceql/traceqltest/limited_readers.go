package traceqltest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// RunRestricted is like Run, but for a namespace-restricted user. Engines are queried with that user in the
// context, and the evaluator runs on spans that were redacted in advance.
func RunRestricted(t *testing.T, seed uint64, rounds int, places ...Place) {
	t.Helper()
	runCases(t, seed, rounds, places, func(rng *rand.Rand, set Set) []string {
		inNamespaces(rng, set)
		return pick(rng, []string{"n1"}, []string{"n1"}, []string{"n1", "n2"}, []string{"absent"}, []string{})
	})
}

const namespaceKey = "k8s.namespace.name"

// inNamespaces assigns namespaces to the spans of a set. Some spans get none, or a value that is not a
// string.
func inNamespaces(rng *rand.Rand, set Set) {
	seen := map[*Span]bool{}
	common := pick[any](rng, "n1", "n2", nil) // so that some batches have a single namespace
	for _, push := range set {
		for _, s := range push {
			if seen[s] {
				continue
			}
			seen[s] = true
			if name := pick[any](rng, common, common, common, common, "n1", "n2", "n3", "", int64(1), nil); name != nil {
				s.Resource = append(slices.Clone(s.Resource), Attribute{namespaceKey, name})
			}
		}
	}
}

// redact removes the data that a user restricted to the given namespaces may not see.
func (d *Data) redact(namespaces []string) {
	for _, t := range d.traces {
		for _, s := range t.spans {
			resource := s.attributes[traceql.ScopeResource]
			if ns := resource[namespaceKey]; ns.Type == traceql.String && slices.Contains(namespaces, ns.S) {
				continue
			}
			s.deriveAsRedacted()
			s.message, s.traceState, s.scope, s.events, s.links = "", "", [2]string{}, nil, nil
			kept := map[string]traceql.Value{}
			for _, key := range []string{namespaceKey, "service.name"} {
				if v, ok := resource[key]; ok {
					kept[key] = v
				}
			}
			s.attributes = map[traceql.Scope]map[string]traceql.Value{traceql.ScopeResource: kept}
		}
	}
}

// as returns an engine that runs every query as the given user.
func (e Engine) as(r *redact.Reader) Engine {
	return Engine{withReader(r, e.Search), withReader(r, e.Metrics), withReader(r, e.Values), withReader(r, e.Names)}
}

func withReader[Q, A any](r *redact.Reader, ask func(context.Context, Q) (A, error)) func(context.Context, Q) (A, error) {
	if ask == nil {
		return nil
	}
	return func(ctx context.Context, q Q) (A, error) { return ask(redact.NewContext(ctx, r), q) }
}

// reader describes the namespace-restricted user for a failure report.
func (c *caseOf) reader() string {
	if c.sees == nil {
		return ""
	}
	return fmt.Sprintf(", as a user restricted to %q", c.sees)
}

// readerOf returns a user who is restricted to the given namespaces.
func readerOf(namespaces []string) *redact.Reader { return redact.Parse(strings.Join(namespaces, ",")) }
