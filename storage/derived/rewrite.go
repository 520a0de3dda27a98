package derived

import (
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// maxOperationBytes is the length at which an operation is cut, and ends with an ellipsis.
	maxOperationBytes = 512
	// maxMatchedBytes is the length of the start of a name that a tenant's patterns see.
	maxMatchedBytes = 2048
	// Other is reserved for the operations that rollups count together. No span has it as its operation.
	Other = "<other>"
)

// rewriter replaces the IDs in span names. It reuses its buffers, so it does not allocate.
type rewriter struct {
	patterns      []pattern
	out, improved []byte
	matches       []match
	segments      []segment
	parts         []string
	lastRoute     string
	lastBroad     []segment // see broadRoute
}

func (r *Rules) rewriter() rewriter { return rewriter{patterns: r.orDefaults().patterns} }

// match is the part [at[0], at[1]) of a text that a pattern replaces. The rest of at has the groups.
type match struct {
	pattern *pattern // nil for a constant, which stays as it is
	at      []int
}

// rewrite returns the operation for a text. The result is valid until the next call.
func (w *rewriter) rewrite(text string) []byte { return w.rewriteAround(text, declarations{}) }

// rewriteAround is rewrite for a text of which attributes declare some parts.
//
// The replacements of the tenant's patterns are final, and so are constants. The built-in rules apply to the
// text between them.
func (w *rewriter) rewriteAround(text string, declared declarations) []byte {
	w.out = w.out[:0]
	sql, end := isSQL(text) || savepointName(text) > 0, len(text)
	var style idStyle
	if !sql {
		end = queryStart(text)
		style = styleOf(text[:end])
	}
	from := 0
	builtIn := func(to int) {
		if sql {
			w.out = appendSQL(w.out, text[from:to])
		} else {
			w.out = appendWithoutIDs(w.out, text[:to], from, style)
		}
	}
	w.match(text)
	if !sql {
		w.keepConstants(text[:end], declared)
	}
	for _, m := range w.matches {
		if m.at[0] > end || len(w.out) > maxOperationBytes {
			break
		}
		builtIn(m.at[0])
		switch {
		case m.pattern == nil:
			w.out = append(w.out, text[m.at[0]:m.at[1]]...)
		case m.pattern.isTemplate:
			w.out = append(w.out, m.pattern.replacement...)
		default:
			w.out = m.pattern.re.ExpandString(w.out, m.pattern.replacement, text, m.at)
		}
		from = m.at[1]
	}
	if from < end {
		builtIn(end)
	}
	w.out = cut(w.out, maxOperationBytes)
	if string(w.out) == Other {
		w.out = append(w.out[:0], "(other)"...)
	}
	return w.out
}

// cut shortens a text of more than limit bytes between two characters, and ends it with an ellipsis.
func cut(text []byte, limit int) []byte {
	if len(text) <= limit {
		return text
	}
	n := limit
	for n > limit-utf8.UTFMax && !utf8.RuneStart(text[n]) {
		n--
	}
	return append(text[:n], "…"...)
}

// match returns the matches of the patterns, from left to right. Where matches overlap, the pattern that is
// listed first wins.
func (w *rewriter) match(text string) []match {
	w.matches, text = w.matches[:0], text[:min(len(text), maxMatchedBytes)]
	for i := range w.patterns {
		p := &w.patterns[i]
		if !strings.Contains(text, p.literal) {
			continue
		}
		for _, at := range p.re.FindAllStringSubmatchIndex(text, -1) {
			if at[0] == at[1] || p.isTemplate && (splitsWord(text, at[0]) || splitsWord(text, at[1])) {
				continue
			}
			w.addMatch(match{p, at})
		}
	}
	return w.matches
}

// addMatch inserts a match in its place, unless it overlaps another.
func (w *rewriter) addMatch(m match) {
	k, _ := slices.BinarySearchFunc(w.matches, m.at[0]+1, func(m match, end int) int { return m.at[1] - end })
	if k == len(w.matches) || w.matches[k].at[0] >= m.at[1] {
		w.matches = slices.Insert(w.matches, k, m)
	}
}

// matchKind says which of the tenant's patterns match a span name.
type matchKind uint8

const (
	notYetMatched matchKind = iota
	matchedByNone
	matchedByTemplates
	matchedByRegexp
)

func (w *rewriter) matchedBy(name string) matchKind {
	matches := w.match(name)
	switch {
	case len(matches) == 0:
		return matchedByNone
	case slices.ContainsFunc(matches, func(m match) bool { return !m.pattern.isTemplate }):
		return matchedByRegexp
	}
	return matchedByTemplates
}

// overrules reports whether the tenant's patterns keep a name that attributes would replace with a better
// text. It caches in matched which patterns match the name.
//
// A template that also matches the better text gets its way there, and the rest of that text may have
// placeholders that the name lacks.
func (w *rewriter) overrules(name string, matched *matchKind, better []byte) bool {
	if len(w.patterns) == 0 {
		return false
	}
	if *matched == notYetMatched {
		*matched = w.matchedBy(name)
	}
	return *matched == matchedByRegexp || *matched == matchedByTemplates && len(w.match(string(better))) == 0
}

func splitsWord(text string, at int) bool {
	return at > 0 && at < len(text) && isAlnum(text[at-1]) && isAlnum(text[at])
}

// queryStart returns the offset of the query string of a URL in a text, or the length of the text. A
// question mark in a route, as in /users/:id? or (?P<id>…), begins none.
func queryStart(text string) int {
	at := strings.IndexByte(text, '?')
	if at <= 0 || at+1 == len(text) || text[at-1] == '(' {
		return len(text)
	}
	inPath := strings.Contains(text[strings.LastIndexByte(text[:at], ' ')+1:at], "/")
	if next := text[at+1]; inPath && (isAlnum(next) || strings.IndexByte("_$%&", next) >= 0) {
		return at
	}
	return len(text)
}
