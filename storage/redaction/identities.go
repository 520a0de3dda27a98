package redaction

import (
	"context"

	"github.com/clewtrace/clew/storage/trace"
)

type choiceKey struct{}

// WithIdentities returns a context in which batches compute the identities of the spans of some traces
// without their redacted attributes.
func (l List) WithIdentities(ctx context.Context, ids []trace.ID) (context.Context, error) {
	chosen, err := l.choose(ctx, ids)
	return context.WithValue(ctx, choiceKey{}, chosen), err
}

// Identities is trace.Identities for an implementation of storage.Identifier. If the batch is redacted, it
// hashes the spans without their redacted attributes.
type Identities struct {
	plain    trace.Identities
	chosen   *choice             // nil: nothing is redacted
	variants map[string]*variant // by the rules that select a span
	rules    []byte
}

// NewIdentities returns the Identities for a call of storage.Identifier.Identities.
func NewIdentities(ctx context.Context, by trace.Likeness) Identities {
	chosen, _ := ctx.Value(choiceKey{}).(*choice)
	return Identities{plain: trace.Identities{By: by}, chosen: chosen, variants: map[string]*variant{}}
}

// ChangesIdentities reports whether ctx asks for the identities of redacted spans. Only a batch that has its
// spans in this process can compute those.
func ChangesIdentities(ctx context.Context) bool { return ctx.Value(choiceKey{}) != nil }

// variant hashes the spans that lose the same attributes. Like trace.Identities, it handles each resource and
// each scope once.
type variant struct {
	remove            []Attribute
	ids               trace.Identities
	resources, scopes map[uint32][]byte
}

// Of is like trace.Identities.Of.
func (s *Identities) Of(resource uint32, resourceRaw []byte, scope uint32, scopeRaw, spanRaw []byte) ([32]byte, error) {
	if s.chosen == nil {
		return s.plain.Of(resource, resourceRaw, scope, scopeRaw, spanRaw)
	}
	s.rules = s.chosen.rulesOf(s.rules[:0], spanRaw)
	v := s.variants[string(s.rules)]
	if v == nil {
		v = &variant{s.chosen.attributes(s.rules), trace.Identities{By: s.plain.By}, map[uint32][]byte{}, map[uint32][]byte{}}
		s.variants[string(s.rules)] = v
	}
	resourceRaw, scopeRaw = v.stripped(v.resources, resource, resourceRaw, resourceSpans), v.stripped(v.scopes, scope, scopeRaw, scopeSpans)
	return v.ids.Of(resource, resourceRaw, scope, scopeRaw, without(v.remove, spanRaw, span))
}

func (v *variant) stripped(known map[uint32][]byte, number uint32, raw []byte, m *message) []byte {
	b, ok := known[number]
	if !ok {
		b = without(v.remove, raw, m)
		known[number] = b
	}
	return b
}
