package pattern

import (
	"regexp/syntax"
	"slices"
	"strings"
)

// maxWays limits the number of sequences into which alternations are expanded.
const maxWays = 16

// alternatives expands the alternations in parts into separate sequences, as long as there are few. A
// string matches parts if it matches one of the sequences.
func alternatives(parts []*syntax.Regexp) [][]*syntax.Regexp {
	ways := [][]*syntax.Regexp{nil}
	for _, p := range parts {
		subs := []*syntax.Regexp{p}
		if p.Op == syntax.OpAlternate && len(p.Sub)*len(ways) <= maxWays {
			subs = p.Sub
		}
		var longer [][]*syntax.Regexp
		for _, w := range ways {
			for _, sub := range subs {
				longer = append(longer, flatten(slices.Clone(w), sub))
			}
		}
		ways = longer
	}
	return ways
}

// glob is a list of literals with wildcards between them. It matches every string that its sequence
// matches. If it is exact, it matches no others.
type glob struct {
	prefix, suffix string
	between        []string
	open           bool // there is a wildcard between prefix and suffix
	exact          bool
}

func globOf(parts []*syntax.Regexp) glob {
	g := glob{exact: true}
	text := ""
	for _, p := range parts {
		if list, ok := texts(p); ok && len(list) == 1 {
			text += list[0]
			continue
		}
		g.exact = g.exact && isAnything(p)
		if !g.open {
			g.prefix = text
		} else if text != "" {
			g.between = append(g.between, text)
		}
		text, g.open = "", true
	}
	g.suffix = text
	return g
}

func (g *glob) match(s string) bool {
	if !g.open {
		return s == g.suffix
	}
	if len(s) < len(g.prefix)+len(g.suffix) || !strings.HasPrefix(s, g.prefix) || !strings.HasSuffix(s, g.suffix) {
		return false
	}
	s = s[len(g.prefix) : len(s)-len(g.suffix)]
	for _, t := range g.between {
		i := strings.Index(s, t)
		if i < 0 {
			return false
		}
		s = s[i+len(t):]
	}
	return true
}
