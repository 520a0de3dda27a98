// Package redact hides from a reader what spans of other Kubernetes namespaces say. Such
// a span keeps its place in the tree, its times, name, kind and status code, and of its
// resource the names of service and namespace; all else is gone.
//
// It is taken away where spans are read, below everything that evaluates them: so no
// filter, value, count or example can tell of it. Equal spans are made one, and fragments
// of a trace put together, before: no answer depends on where spans lie.
package redact

import (
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
)

// Reader is somebody who sees the spans of some namespaces whole. A nil Reader sees all.
// It never changes.
type Reader struct {
	namespaces []string // sorted
}

// Attributes of resources that every reader sees.
const (
	namespaceKey = "k8s.namespace.name"
	serviceKey   = "service.name"
)

// Parse reads a list of namespaces with commas between them, as tenant.NamespacesHeader
// has it. An empty one is a Reader who sees no span whole.
func Parse(list string) *Reader {
	r := &Reader{}
	for name := range strings.SplitSeq(list, ",") {
		if name = strings.TrimSpace(name); name != "" {
			r.namespaces = append(r.namespaces, name)
		}
	}
	slices.Sort(r.namespaces)
	return r
}

// String is what Parse reads.
func (r *Reader) String() string { return strings.Join(r.namespaces, ",") }

func (r *Reader) sees(namespace string) bool {
	_, ok := slices.BinarySearch(r.namespaces, namespace)
	return ok
}

type contextKey struct{}

// NewContext returns the context of what a reader asks.
func NewContext(ctx context.Context, r *Reader) context.Context {
	return context.WithValue(ctx, contextKey{}, r)
}

// FromContext returns who asks; nil: somebody who sees all.
func FromContext(ctx context.Context) *Reader {
	r, _ := ctx.Value(contextKey{}).(*Reader)
	return r
}

// shown reports whether a field is seen of every span.
func shown(f storage.Field) bool {
	switch f.Of {
	case storage.OfStart, storage.OfDuration, storage.OfName, storage.OfService, storage.OfKind, storage.OfStatus, storage.OfSpanID, storage.OfParentID,
		storage.OfTree, storage.OfParentless:
		return true
	case storage.OfResource:
		return f.Key == namespaceKey || f.Key == serviceKey
	}
	return false
}
