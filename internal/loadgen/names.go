package loadgen

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
)

// Badly instrumented services name a span after the URL path, the SQL statement or the cache key, so that
// nearly every span has a name of its own. Each operation has one pattern for such names. A backend that
// replaces the IDs therefore finds at most one more name for each operation.

// nameSeed gives names their own random stream, so that a seed produces the same traffic with or without
// IDs in names.
const nameSeed = 0x6e616d6573212121

// Templates of the IDs. Each has enough values that a million spans rarely have one twice.
const (
	numberID = "7{n:1000000}{n:1000000}"
	uuidID   = "{uuid}"
	hashID   = "{hex:16}{hex:16}"
)

// namer holds what is needed to put IDs in names. Its slices are indexed by operation.
type namer struct {
	renamed, withoutRoute chance
	names                 []template
	routes                [][]byte // the encoded http.route attribute, or nil
	name                  []byte   // scratch
}

func newNamer(cfg *Config, top *topology) *namer {
	n := &namer{renamed: chanceOf(cfg.IDsInNames), withoutRoute: chanceOf(cfg.IDsWithoutRoute)}
	for _, op := range top.operations {
		var route []byte
		if op.library == libHTTP && op.kind == kindServer {
			_, pattern := pathOf(op.route[1])
			route = appendString(nil, tagAttribute, keyPart("http.route"), pattern)
		}
		n.names = append(n.names, parseTemplate(nameTemplate(op, top.services[op.service].name)))
		n.routes = append(n.routes, route)
	}
	return n
}

// nameTemplate returns the pattern of an operation's names with IDs.
func nameTemplate(op *operation, service string) string {
	id := [...]string{numberID, uuidID, hashID}[op.index%3]
	switch op.library {
	case libHTTP:
		// The ID replaces the parameter that ends the path, or is a segment of its own if there is none.
		path, _, hasParameter := strings.Cut(op.route[1], "{")
		if !hasParameter {
			path = strings.TrimSuffix(path, "/") + "/"
		}
		return op.route[0] + " " + path + id
	case libSQL:
		verb, table, _ := strings.Cut(op.name, " ")
		const text = "'customer{n:1000000}@example.com'"
		switch verb {
		case "INSERT":
			return fmt.Sprintf("INSERT INTO %s (id, owner) VALUES (%s, %s)", table, numberID, text)
		case "UPDATE":
			return fmt.Sprintf("UPDATE %s SET owner = %s WHERE id = '%s'", table, text, uuidID)
		default:
			return fmt.Sprintf("SELECT * FROM %s WHERE id = %s AND owner = %s", table, numberID, text)
		}
	case libMesh:
		name, _, _ := strings.Cut(op.name, "{")
		return strings.TrimRight(name, "/*") + "/" + id
	case libRedis:
		return op.name + " " + service + ":" + id
	default:
		return op.name + " " + id
	}
}

// nameWithID returns the name of a span, or nil if the span keeps its usual name, and whether it loses its
// http.route. Both depend only on the span's ID. The name is valid until the next call.
func (g *Generator) nameWithID(op *operation, id uint64) (name []byte, withoutRoute bool) {
	n, rnd := g.namer, newRandom(id^nameSeed)
	if !rnd.happens(n.renamed) {
		return nil, false
	}
	// fill draws from g.rnd, which must not advance.
	g.rnd, rnd = rnd, g.rnd
	n.name = g.fill(n.name[:0], n.names[op.index], nil)
	g.rnd, rnd = rnd, g.rnd
	return n.name, n.routes[op.index] != nil && rnd.happens(n.withoutRoute)
}

// removeRoute removes http.route from an HTTP server span whose attributes begin at an offset.
func (n *namer) removeRoute(span []byte, attributesAt int, op *operation) []byte {
	route := n.routes[op.index]
	at := attributesAt + bytes.Index(span[attributesAt:], route)
	return slices.Delete(span, at, at+len(route))
}
