package pattern

import (
	"math"
	"regexp/syntax"
	"slices"
	"unicode"
	"unicode/utf8"
)

const (
	maxRuns      = 8
	maxRunLength = 32
	// maxPositions is the total length of the runs of a Needle. Their bits must fit in a word when shifted for a gram.
	maxPositions = 64 - (gram - 1)
	// maxVisits limits the work of finding runs. The rest of a larger expression counts as a wildcard.
	maxVisits = 1000
	// maxClass is the number of characters from which a class is too common to look for.
	maxClass = 96
	// usualBytes is roughly how many different bytes a text consists of.
	usualBytes = 64
	// minRarity is the rarity of one letter in any case.
	minRarity = 5
)

// position is one byte of a run.
type position struct {
	bytes  []byte  // the values that it may have
	odd    []byte  // see Needle.odd
	rarity float64 // about one byte in 2^rarity passes
}

// run describes adjacent bytes. A run is never modified.
type run []*position

// text returns the only string that a run describes, or "" if there are several.
func (r run) text() string {
	var text []byte
	for _, p := range r {
		if len(p.bytes) != 1 || len(p.odd) > 0 {
			return ""
		}
		text = append(text, p.bytes[0])
	}
	return string(text)
}

// runs are alternatives: a text has at least one of them.
type runs []run

// unknown is the empty run, which every text has.
var unknown = runs{nil}

// length returns how many positions a Needle takes from the end of each run.
func (rs runs) length() int {
	n := maxPositions / len(rs)
	for _, r := range rs {
		n = min(n, len(r))
	}
	return n
}

// rarity estimates that a Needle for the runs passes at one place in 2^rarity.
func (rs runs) rarity() float64 {
	length := rs.length()
	share := 0.0
	for _, r := range rs {
		sum := 0.0
		for _, p := range r[len(r)-length:] {
			sum += p.rarity
		}
		share += math.Exp2(-sum)
	}
	return -math.Log2(share)
}

// then returns the runs with more positions at their ends.
func (rs runs) then(more run) runs {
	out := make(runs, len(rs))
	for i, r := range rs {
		r = slices.Concat(r, more)
		out[i] = r[max(0, len(r)-maxRunLength):]
	}
	return out
}

func rarer(a, b runs) runs {
	if b.rarity() > a.rarity() {
		return b
	}
	return a
}

// known is what holds for every match of an expression up to some point.
type known struct {
	ending runs // end at that point
	rarest runs // occur somewhere
}

// broken returns what is known after any further text.
func (k known) broken() known { return known{unknown, k.rarest} }

// then returns what is known after a further character. Its run is nil if it cannot be described.
func (k known) then(char run) known {
	if char == nil {
		return k.broken()
	}
	ending := k.ending.then(char)
	return known{ending, rarer(k.rarest, ending)}
}

// requiredRuns returns the rarest runs that it finds of which every match of an expression contains one.
func requiredRuns(re *syntax.Regexp) runs {
	return new(runFinder).after(known{unknown, unknown}, re).rarest
}

type runFinder struct{ visits int }

// after returns what is known once re has matched too.
func (f *runFinder) after(k known, re *syntax.Regexp) known {
	f.visits++
	if f.visits > maxVisits {
		return k.broken()
	}
	switch re.Op {
	case syntax.OpEmptyMatch, syntax.OpBeginLine, syntax.OpEndLine, syntax.OpBeginText, syntax.OpEndText,
		syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		return k
	case syntax.OpLiteral:
		return f.afterLiteral(k, re)
	case syntax.OpCharClass:
		return k.then(runOf(membersOf(re.Rune)))
	case syntax.OpCapture, syntax.OpConcat:
		for _, sub := range re.Sub {
			k = f.after(k, sub)
		}
		return k
	case syntax.OpAlternate:
		return f.afterOneOf(k, re.Sub)
	case syntax.OpQuest:
		return f.afterOneOf(k, []*syntax.Regexp{re.Sub[0], {Op: syntax.OpEmptyMatch}})
	case syntax.OpPlus:
		return f.afterRepeat(k, re.Sub[0], 1, -1)
	case syntax.OpRepeat:
		return f.afterRepeat(k, re.Sub[0], re.Min, re.Max)
	}
	return k.broken()
}

func (f *runFinder) afterLiteral(k known, re *syntax.Regexp) known {
	for _, r := range re.Rune {
		f.visits++
		if f.visits > maxVisits {
			return k.broken()
		}
		k = k.then(runOf(casesOf(r, re.Flags)))
	}
	return k
}

// casesOf returns the characters that one of a literal matches.
func casesOf(r rune, flags syntax.Flags) []rune {
	cases := []rune{r}
	if flags&syntax.FoldCase == 0 {
		return cases
	}
	for c := unicode.SimpleFold(r); c != r; c = unicode.SimpleFold(c) {
		cases = append(cases, c)
	}
	return cases
}

func (f *runFinder) afterOneOf(k known, subs []*syntax.Regexp) known {
	var all known
	for _, sub := range subs {
		one := f.after(known{k.ending, unknown}, sub)
		all.ending = append(all.ending, one.ending...)
		all.rarest = append(all.rarest, rarer(one.ending, one.rarest)...)
		if len(all.rarest) > maxRuns {
			return k.broken()
		}
	}
	if len(all.ending) > maxRuns || all.ending.length() == 0 {
		all.ending = unknown
	}
	return known{all.ending, rarer(k.rarest, all.rarest)}
}

// afterRepeat uses that the least number of repetitions follows what came before, and also precedes what comes next.
func (f *runFinder) afterRepeat(k known, sub *syntax.Regexp, least, most int) known {
	times := min(least, maxRunLength)
	for range times {
		k = f.after(k, sub)
	}
	if times == most {
		return k
	}
	k = k.broken()
	for range times {
		k = f.after(k, sub)
	}
	return k
}

// membersOf returns the characters of a class, or nil if there are too many.
func membersOf(ranges []rune) (members []rune) {
	for pair := range slices.Chunk(ranges, 2) {
		if len(members)+int(pair[1]-pair[0]) >= maxClass {
			return nil
		}
		for r := pair[0]; r <= pair[1]; r++ {
			members = append(members, r)
		}
	}
	return members
}

// runOf returns a run that every one of some characters matches, or nil.
func runOf(chars []rune) run {
	if len(chars) == 0 {
		return nil
	}
	r := make(run, max(1, utf8.RuneLen(slices.Min(chars))))
	for i := range r {
		r[i] = new(position)
	}
	for _, c := range chars {
		encoded := []byte(string(c))
		switch {
		case c == utf8.RuneError || !utf8.ValidRune(c): // RuneError also matches invalid UTF-8
			return nil
		case len(encoded) == len(r):
			r.accept(encoded)
		case len(r) == 1:
			r[0].odd = append(r[0].odd, encoded...)
		default:
			return nil
		}
	}
	for _, p := range r {
		p.rarity = max(0, math.Log2(usualBytes/float64(len(p.bytes))))
	}
	return r
}

func (r run) accept(encoded []byte) {
	for i, b := range encoded {
		if !slices.Contains(r[i].bytes, b) {
			r[i].bytes = append(r[i].bytes, b)
		}
	}
}
