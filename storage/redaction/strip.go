package redaction

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/trace"
)

// Strip returns OTLP TracesData without the redacted attributes. It does not modify otlp, and returns it
// unchanged if the rules select none of its spans.
func (l List) Strip(ctx context.Context, otlp []byte) ([]byte, error) {
	if len(l) == 0 {
		return otlp, nil
	}
	resources, err := parse(otlp)
	if err != nil {
		return nil, err
	}
	var ids []trace.ID
	for _, r := range resources {
		for _, s := range r.children {
			for _, span := range s.children {
				if id, _ := idAndStart(span.own); len(ids) == 0 || ids[len(ids)-1] != id {
					ids = append(ids, id)
				}
			}
		}
	}
	chosen, err := l.choose(ctx, ids)
	if err != nil {
		return nil, err
	}
	groups, selected := make([][]*group, len(resources)), false
	for n := range resources {
		groups[n] = chosen.group(&resources[n])
		for _, g := range groups[n] {
			selected = selected || len(g.remove) > 0
		}
	}
	if !selected {
		return otlp, nil
	}
	out := make([]byte, 0, len(otlp))
	for n := range resources {
		for _, g := range groups[n] {
			out = appendBytes(out, 1, g.encode(&resources[n]))
		}
	}
	return out, ctx.Err()
}

// node is a ResourceSpans, a ScopeSpans or a Span.
type node struct {
	own      []byte // all fields but the children
	children []node
}

func parse(otlp []byte) ([]node, error) {
	root, ok := parseNode(otlp, 1, 3)
	if !ok {
		return nil, fmt.Errorf("redact attributes: malformed OTLP of %d bytes", len(otlp))
	}
	return root.children, nil
}

// parseNode parses a message that has its children in field num, and so many levels below it.
func parseNode(b []byte, num uint32, levels int) (n node, ok bool) {
	if levels == 0 {
		return node{own: b}, true
	}
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		if next < 0 {
			return n, false
		}
		if f.Num != num || f.Wire != wireBytes {
			n.own = append(n.own, b[i:next]...)
		} else if child, ok := parseNode(f.Data, 2, levels-1); ok {
			n.children = append(n.children, child)
		} else {
			return n, false
		}
		i = next
	}
	return n, true
}

// group has the spans of a resource that lose the same attributes. Each group gets its own copy of the
// resource and of the scopes, because other spans may keep their attributes.
type group struct {
	remove []Attribute
	spans  []scopedSpan
}

type scopedSpan struct {
	scope int
	raw   []byte
}

func (c *choice) group(resource *node) (list []*group) {
	byRules := map[string]*group{}
	var rules []byte
	for n, scope := range resource.children {
		for _, span := range scope.children {
			rules = c.rulesOf(rules[:0], span.own)
			g := byRules[string(rules)]
			if g == nil {
				g = &group{remove: c.attributes(rules)}
				byRules[string(rules)], list = g, append(list, g)
			}
			g.spans = append(g.spans, scopedSpan{n, span.own})
		}
	}
	return list
}

// encode returns the group as a ResourceSpans.
func (g *group) encode(resource *node) []byte {
	out := append([]byte(nil), without(g.remove, resource.own, resourceSpans)...)
	var scope []byte
	for i, s := range g.spans {
		if i == 0 || s.scope != g.spans[i-1].scope {
			scope = append(scope[:0], without(g.remove, resource.children[s.scope].own, scopeSpans)...)
		}
		scope = appendBytes(scope, 2, without(g.remove, s.raw, span))
		if i+1 == len(g.spans) || s.scope != g.spans[i+1].scope {
			out = appendBytes(out, 2, scope)
		}
	}
	return out
}

func without(remove []Attribute, b []byte, m *message) []byte {
	for _, a := range remove {
		b = a.from(b, m)
	}
	return b
}
