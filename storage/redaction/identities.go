package redaction

import (
	"context"

	"github.com/clewtrace/clew/storage/trace"
)

type choiceKey struct{}

// WithIdentities returns a context in which batches compute the identities of the spans of some traces
// without their redacted attributes. It is only for trace.SameMeaning.
func (l List) WithIdentities(ctx context.Context, ids []trace.ID) (context.Context, error) {
	chosen, err := l.choose(ctx, ids)
	return context.WithValue(ctx, choiceKey{}, chosen), err
}

// Identities is trace.Identities for an implementation of storage.Identifier. If the batch is redacted, it
// hashes the spans without their redacted attributes.
type Identities struct {
	plain  trace.Identities
	chosen *choice // nil: nothing is redacted
	rules  []byte
}

// NewIdentities returns the Identities for a call of storage.Identifier.Identities.
func NewIdentities(ctx context.Context, by trace.Likeness) Identities {
	chosen, _ := ctx.Value(choiceKey{}).(*choice)
	return Identities{plain: trace.Identities{By: by}, chosen: chosen}
}

// ChangesIdentities reports whether ctx asks for the identities of redacted spans. Only a batch that has its
// spans in this process can compute those.
func ChangesIdentities(ctx context.Context) bool { return ctx.Value(choiceKey{}) != nil }

// Of is like trace.Identities.Of.
func (s *Identities) Of(resource uint32, resourceRaw []byte, scope uint32, scopeRaw, spanRaw []byte) ([32]byte, error) {
	if s.chosen != nil {
		s.rules = s.chosen.rulesOf(s.rules[:0], spanRaw)
		remove := s.chosen.attributes(s.rules)
		r, c := without(remove, resourceRaw, resourceSpans), without(remove, scopeRaw, scopeSpans)
		if spanRaw = without(remove, spanRaw, span); len(r) < len(resourceRaw) || len(c) < len(scopeRaw) {
			return trace.Identity(r, c, spanRaw) // the hashes that plain has cached are of the whole resource and scope
		}
	}
	return s.plain.Of(resource, resourceRaw, scope, scopeRaw, spanRaw)
}
