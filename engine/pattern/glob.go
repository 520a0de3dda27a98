package pattern

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

// maxWays bounds the sequences that alternatives are spelled out as.
const maxWays = 16

// alternatives returns sequences without alternatives, of which one matches what parts
// match, as far as they are few.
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

// glob is texts with anything between them. What a sequence matches, its glob does,
// too; if it is exact, nothing else.
type glob struct {
	prefix, suffix string
	between        []string
	open           bool // there is something between prefix and suffix
	fold           bool // texts are in lower case, and match in any case
	exact          bool
}

func globOf(parts []*syntax.Regexp) glob {
	g := glob{exact: true}
	for _, p := range parts {
		if p.Op == syntax.OpLiteral && p.Flags&syntax.FoldCase != 0 {
			g.fold, g.exact = true, false
		}
	}
	text := ""
	for _, p := range parts {
		if t, ok := g.text(p); ok {
			text += t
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

// text returns the only text that an expression matches.
func (g *glob) text(p *syntax.Regexp) (string, bool) {
	if g.fold && p.Op == syntax.OpLiteral && !slices.Contains(p.Rune, utf8.RuneError) {
		return strings.ToLower(string(p.Rune)), true
	}
	list, ok := texts(p)
	return strings.Join(list, ""), ok && len(list) == 1 && !g.fold
}

func (g *glob) match(s string) bool {
	if g.fold {
		if !isASCII(s) {
			return true // a few other letters fold to ASCII
		}
		s = strings.ToLower(s)
	}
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

func isASCII(s string) bool {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}
