package statements

import (
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// maxTextBytes is the length at which a statement is cut for display. Its ID covers all of it.
	maxTextBytes = 4096
	// maxAllTextBytes limits the distinct statements of one request, each with textOverhead.
	maxAllTextBytes, textOverhead = 32 << 20, 150
	// maxVariants is the number of keys or paths that may differ in only one segment. If there are more, that
	// segment is taken for a name, such as a user's.
	maxVariants = 100
	// maxSegments is the number of leading segments that are examined for that.
	maxSegments = 12
)

// text is a normalised statement.
type text struct {
	id    uint64
	shown string
	form  form
}

type spelling struct {
	normalised string
	form       form
}

// texts holds each distinct statement once.
type texts struct {
	kind  rollups.NodeKind
	rules *derived.Rules
	byID  map[uint64]*text
	// ofPage caches the statements of the current page, in which most texts repeat.
	ofPage map[source]*text
	// ofSpelling does the same for the normalised texts, which repeat even if the values do not.
	ofSpelling map[spelling]*text
	bytes      int
	// other stands for the statements beyond maxAllTextBytes.
	other *text
}

func newTexts(kind rollups.NodeKind, rules *derived.Rules) *texts {
	return &texts{
		kind: kind, rules: rules, other: &text{shown: derived.Other},
		byID: map[uint64]*text{}, ofPage: map[source]*text{}, ofSpelling: map[spelling]*text{},
	}
}

func (t *texts) endPage() {
	clear(t.ofPage)
	clear(t.ofSpelling)
}

// of returns the statement of a span.
func (t *texts) of(span *spans.Span) *text { return t.ofSource(sourceOf(t.kind, span)) }

func (t *texts) ofSource(s source) *text {
	if t.ofPage[s] == nil {
		normalised, f := s.normalise(t.rules)
		key := spelling{normalised, f}
		if t.ofSpelling[key] == nil {
			t.ofSpelling[key] = t.intern(normalised, f)
		}
		t.ofPage[s] = t.ofSpelling[key]
	}
	return t.ofPage[s]
}

func (t *texts) intern(normalised string, f form) *text {
	id, shown := idOf(normalised, f), shorten.Bytes(normalised, maxTextBytes)
	known := t.byID[id]
	switch {
	case known == nil && t.bytes > maxAllTextBytes:
		return t.other
	case known == nil:
		known = &text{id, strings.Clone(shown), f}
		t.byID[id], t.bytes = known, t.bytes+len(shown)+textOverhead
	case shown < known.shown: // so that the spelling does not depend on the order of spans
		known.shown = strings.Clone(shown)
	}
	return known
}

// idOf hashes a statement. In SQL it ignores the case of letters, the spaces around symbols, and the numbers
// of aliases. Links to a page have the ID, so a text must keep it.
func idOf(s string, f form) uint64 {
	if f != sqlForm {
		return xxhash.Sum64String(s)
	}
	s = withoutAliasNumbers(s)
	isWord := func(i int) bool { return i >= 0 && i < len(s) && isWordByte(s[i]) }
	key := make([]byte, 0, len(s))
	for i := range len(s) {
		if b := s[i]; 'A' <= b && b <= 'Z' {
			key = append(key, b+'a'-'A')
		} else if b != ' ' || isWord(i-1) && isWord(i+1) {
			key = append(key, b)
		}
	}
	return xxhash.Sum64(key)
}

// foldNames returns what replaces the keys and paths that have a name in them. No pattern can tell that
// "alice" is an ID, but the number of its variants can.
func (t *texts) foldNames() map[*text]*text {
	variants := map[uint64]int{}
	hash := func(s string, from, to int) uint64 {
		return xxhash.Sum64String(s[:from])*31 + xxhash.Sum64String(s[to:])
	}
	var all []*text
	for _, x := range t.byID {
		if x.form == keyForm || x.form == pathForm {
			all = append(all, x)
			x.eachSegment(func(from, to int) { variants[hash(x.shown, from, to)]++ })
		}
	}
	folded := map[*text]*text{}
	t.bytes = 0 // the patterns are far fewer than the texts, and must not become t.other
	for _, x := range all {
		pattern, most := "", maxVariants
		x.eachSegment(func(from, to int) {
			if n := variants[hash(x.shown, from, to)]; n > most {
				pattern, most = x.shown[:from]+"*"+x.shown[to:], n
			}
		})
		if pattern != "" {
			folded[x] = t.intern(pattern, x.form)
		}
	}
	return folded
}

// eachSegment yields the bounds of the segments of the key or path, which follows the first space.
func (x *text) eachSegment(yield func(from, to int)) {
	separators, from := "/", strings.IndexByte(x.shown, ' ')+1
	if x.form == keyForm {
		separators = ":/"
	}
	for n := 0; from > 0 && from < len(x.shown) && n < maxSegments; n++ {
		to := len(x.shown)
		if i := strings.IndexAny(x.shown[from:], separators); i >= 0 {
			to = from + i
		}
		if to > from {
			yield(from, to)
		}
		from = to + 1
	}
}
