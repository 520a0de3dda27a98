package statements

import (
	"slices"
	"strings"
)

// A repeat is a part that a program writes once for each item of a batch.
type repeat struct {
	// separators stand before each item but the first. bounds stand before the first, and after the last.
	separators, bounds set
	// clause is set if only the items after that bound repeat.
	clause string
}

const (
	unions  = " UNION UNION_ALL UNION_SELECT UNION_ALL_SELECT "
	batches = " BEGIN BEGIN_BATCH UNLOGGED_BATCH COUNTER_BATCH APPLY_BATCH "
	endings = " ; ORDER_BY LIMIT OFFSET FETCH FOR OPTION RETURNING ON_CONFLICT ON_DUPLICATE "
	clauses = unions + endings + ", SELECT FROM WHERE ON HAVING GROUP_BY WHEN THEN ELSE END JOIN LEFT RIGHT INNER SET WITH RETURN ALLOW "
)

// repeats are in the order in which they bind.
var repeats = []repeat{
	{separators: setOf("AND"), bounds: setOf(clauses + "OR")},
	{separators: setOf("OR"), bounds: setOf(clauses)},
	{separators: setOf("WHEN"), bounds: setOf("CASE ELSE END ;")},
	{separators: setOf(","), bounds: setOf(endings + unions), clause: "ORDER BY"},
	{separators: setOf("INTO"), bounds: setOf("INSERT SELECT ;")}, // Oracle's INSERT ALL
	{separators: setOf(unions), bounds: setOf(endings + "SELECT")},
	{separators: setOf("INSERT UPDATE DELETE"), bounds: setOf(batches + ";")}, // CQL and T-SQL need no semicolons
	{separators: setOf(";"), bounds: setOf(batches)},
}

var listItems = repeat{separators: setOf(",")}

// repeatsOf has one bit for each of the repeats that a token separates. Most statements have few of them.
var repeatsOf = func() map[string]uint {
	bits := map[string]uint{}
	for i, r := range repeats {
		for key := range r.separators {
			bits[key] |= 1 << i
		}
	}
	return bits
}()

// withoutRepeats keeps each distinct item once, and overwrites tokens. atEnd is set if the text ends with them.
func withoutRepeats(tokens []token, atEnd bool) []token {
	var possible uint
	for _, t := range tokens {
		if t.key != "" {
			possible |= repeatsOf[t.key]
		}
	}
	for i, r := range repeats {
		if possible&(1<<i) != 0 {
			tokens = r.fold(tokens, atEnd)
		}
	}
	return tokens
}

func (r repeat) fold(tokens []token, atEnd bool) []token {
	delimits := func(t token) bool { return t.key != "" && (r.separators[t.key] || r.bounds[t.key]) }
	out, repeated := tokens[:0], false
	var seen set // nil where nothing can repeat
	for from, to := 0, 0; from < len(tokens); from = to {
		to++
		for to < len(tokens) && !delimits(tokens[to]) {
			to++
		}
		part, item := tokens[from:to], tokens[from:to]
		if delimits(part[0]) {
			item = part[1:]
		}
		if from == 0 || !r.separators[part[0].key] {
			seen, repeated = nil, false
			if to < len(tokens) && r.separators[tokens[to].key] && (r.clause == "" || r.clause == part[0].key) {
				seen = set{}
			}
		}
		if seen == nil {
			out = append(out, part...)
			continue
		}
		text := strings.ReplaceAll(join(item), " ", "")
		switch {
		case seen[text] && text != "" && text != ",": // not GRANT INSERT, UPDATE, DELETE
			repeated = true
		case repeated && atEnd && to == len(tokens) && beginsAny(seen, part[0].text, text):
		default:
			seen[text] = true
			out = append(out, part...)
		}
	}
	return out
}

// withoutBrackets is needed to compare an item that was cut, because its brackets were closed early.
var withoutBrackets = strings.NewReplacer("(", "", ")", "", "[", "", "]", "", "{", "", "}", "", " ", "")

// beginsAny reports whether the text of the last item is what a cut has left of an earlier one, or of that and
// the next separator.
func beginsAny(items set, separator, last string) bool {
	last = strings.TrimRight(withoutBrackets.Replace(last), "%$@:-")
	for item := range items {
		if strings.HasPrefix(withoutBrackets.Replace(item+separator), last) {
			return true
		}
	}
	return false
}

// reduce removes from the tokens within a bracket what depends on the size of a batch.
func (b bracket) reduce(inner []token, cut bool) []token {
	inner = withoutRepeats(withoutCasts(inner, b.hasValues), cut)
	if b.isList {
		inner = listItems.fold(inner, cut)
	}
	if b.isList && onlyValues(inner) {
		return []token{{text: "?", kind: literal}}
	}
	return inner
}

func onlyValues(tokens []token) bool {
	return len(tokens) > 0 && !slices.ContainsFunc(tokens, func(t token) bool { return t.kind != literal && t.kind != tuple && t.key != "," })
}

var (
	beforeNullable = setOf("= THEN ELSE")
	withinType     = setOf("WITH WITHOUT TIME ZONE PRECISION VARYING")
)

// withoutCasts removes the type after each value that could be NULL, for which drivers write no type.
func withoutCasts(tokens []token, areValues bool) []token {
	out := tokens[:0]
	for i := 0; i < len(tokens); i++ {
		n := len(out)
		isCast := tokens[i].key == "::" && n > 0 && out[n-1].kind == literal
		if !isCast || !areValues && (n < 2 || !beforeNullable[out[n-2].key]) {
			out = append(out, tokens[i])
			continue
		}
		i++
		for i+1 < len(tokens) && (withinType[tokens[i+1].key] || tokens[i+1].kind >= enclosed && !tokens[i+1].spaced) {
			i++
		}
	}
	return out
}
