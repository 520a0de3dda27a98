// Package pattern matches regular expressions against whole strings, as TraceQL's =~ does. Its results are those
// of package regexp, which takes some tens of nanoseconds for a byte. So it tries cheaper ways first:
//
//	glob       compares the literals, which decides an expression made only of literals and `.*`
//	Needle     skips through the text, or through a whole column, for runs of bytes that a match needs
//	automaton  decides in one step for each character, unless it would need too many states
//	regexp     decides the rest, and stops a long match when the query is canceled
//
// The bindings of RE2 are no substitute: they treat invalid UTF-8 otherwise, and a call costs more than a short text.
package pattern

import (
	"io"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/clewtrace/clew/internal/validtext"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Pattern is a compiled regular expression that matches whole strings. It is safe for concurrent use.
type Pattern struct {
	prefilter  func(string) bool
	needle     func() *Needle    // may return nil
	automaton  func() *automaton // may return nil
	regexp     *regexp.Regexp    // nil if prefilter is exact
	regexpSize int               // the approximate size of the compiled program
}

// Needle returns what every matching string contains, or nil if nearly any text would pass.
func (p *Pattern) Needle() *Needle { return p.needle() }

// bytesPerStep is roughly how many bytes a Needle and an automaton read in a microsecond, at worst.
const bytesPerStep = 128

// Match reports whether s matches. It counts its work in check, which may be nil. If the query is canceled
// meanwhile, Match returns soon with a meaningless result, and the next check.Step returns an error.
func (p *Pattern) Match(check *storage.CancelCheck, s string) bool {
	if !p.prefilter(s) {
		return false
	}
	if p.regexp == nil {
		return true
	}
	if check != nil {
		check.Add(len(s) / bytesPerStep)
	}
	if n := p.needle(); n != nil && n.Index(s) < 0 {
		return false
	}
	if a := p.automaton(); a != nil && len(s) <= maxUnchecked {
		if matches, ok := a.match(s); ok {
			return matches
		}
	}
	return p.matchSlowly(check, s)
}

// maxUnchecked is the length of the longest text that an automaton reads, because it does not notice a cancellation.
const maxUnchecked = 4 << 20

func (p *Pattern) matchSlowly(check *storage.CancelCheck, s string) bool {
	n := 1 + len(s)*p.regexpSize/threadsPerStep
	if check == nil || n < storage.StepsPerCheck {
		if check != nil {
			check.Add(n)
		}
		return p.regexp.MatchString(s)
	}
	return p.regexp.MatchReader(&cancelableText{Reader: *strings.NewReader(s), check: check, each: 1 + p.regexpSize/threadsPerStep})
}

// threadsPerStep is roughly how many threads of a regular expression advance by one character in a
// microsecond.
const threadsPerStep = 128

// cancelableText is a reader that returns EOF when the query is canceled.
type cancelableText struct {
	strings.Reader
	check *storage.CancelCheck
	each  int // steps per character
	ended bool
}

// ReadRune implements io.RuneReader.
func (w *cancelableText) ReadRune() (r rune, size int, err error) {
	if w.ended || w.check.Step(w.each) != nil {
		w.ended = true
		w.check.Add(storage.StepsPerCheck)
		return 0, 0, io.EOF
	}
	return w.Reader.ReadRune()
}

// Compile compiles a regular expression that must match a whole string. `.` also matches a line break.
func Compile(text string) (*Pattern, error) {
	text = validtext.Regexp(text)
	re, err := syntax.Parse(text, syntax.Perl|syntax.DotNL)
	if err != nil {
		return nil, err
	}
	parts := flat(nil, re)
	p := &Pattern{needle: sync.OnceValue(func() *Needle { return newNeedle(requiredRuns(re)) })}
	if list, ok := texts(&syntax.Regexp{Op: syntax.OpConcat, Sub: parts}); ok {
		p.prefilter = oneOf(list)
		return p, nil
	}
	ways := alternatives(parts)
	globs := make([]glob, len(ways))
	exact := true
	for i, w := range ways {
		globs[i] = globOf(w)
		exact = exact && globs[i].exact
	}
	p.prefilter = func(s string) bool {
		for i := range globs {
			if globs[i].match(s) {
				return true
			}
		}
		return false
	}
	if exact {
		return p, nil
	}
	p.automaton = sync.OnceValue(func() *automaton { return newAutomaton(parts) })
	p.regexpSize = traceql.RegexpSize(re)
	p.regexp, err = compileRegexp(text, parts)
	return p, err
}

// flat appends the parts of a concatenation. It removes groups, and also anchors at the ends, because a
// pattern always matches the whole string.
func flat(dst []*syntax.Regexp, re *syntax.Regexp) []*syntax.Regexp {
	dst = flatten(dst, re)
	if len(dst) > 0 && dst[0].Op == syntax.OpBeginText {
		dst = dst[1:]
	}
	if n := len(dst) - 1; n >= 0 && dst[n].Op == syntax.OpEndText {
		dst = dst[:n]
	}
	return dst
}

func flatten(dst []*syntax.Regexp, re *syntax.Regexp) []*syntax.Regexp {
	switch re.Op {
	case syntax.OpCapture, syntax.OpConcat:
		for _, sub := range re.Sub {
			dst = flatten(dst, sub)
		}
		return dst
	case syntax.OpEmptyMatch:
		return dst
	}
	return append(dst, re)
}

// compileRegexp anchors an expression at both ends. A leading or trailing `.*` is dropped together with
// its anchor, which is faster.
func compileRegexp(text string, parts []*syntax.Regexp) (*regexp.Regexp, error) {
	begin, end := `\A`, `\z`
	if len(parts) > 0 && isAnything(parts[0]) {
		begin, parts = "", parts[1:]
		text = strings.TrimPrefix(text, ".*")
	}
	if n := len(parts) - 1; n >= 0 && isAnything(parts[n]) {
		end, parts = "", parts[:n]
		text = strings.TrimSuffix(text, ".*")
	}
	// Printing the parts takes milliseconds for each negated class, so the text is used where it can be.
	if !strings.Contains(text, `\Q`) && (begin != "" && end != "" || parsesAs(text, parts)) {
		return regexp.Compile(begin + "(?s:" + text + ")" + end)
	}
	inner := syntax.Regexp{Op: syntax.OpConcat, Sub: parts}
	return regexp.Compile(begin + "(?:" + inner.String() + ")" + end)
}

func parsesAs(text string, parts []*syntax.Regexp) bool {
	re, err := syntax.Parse(text, syntax.Perl|syntax.DotNL)
	return err == nil && slices.EqualFunc(flatten(nil, re), parts, (*syntax.Regexp).Equal)
}

func isAnything(re *syntax.Regexp) bool {
	return re.Op == syntax.OpStar && re.Sub[0].Op == syntax.OpAnyChar
}

func oneOf(list []string) func(string) bool {
	if len(list) == 1 {
		return func(s string) bool { return s == list[0] }
	}
	if len(list) <= 8 {
		return func(s string) bool { return slices.Contains(list, s) }
	}
	set := make(map[string]struct{}, len(list))
	for _, s := range list {
		set[s] = struct{}{}
	}
	return func(s string) bool { _, ok := set[s]; return ok }
}

// maxTexts limits the number of strings into which an expression is expanded.
const maxTexts = 256

// texts returns all strings that an expression matches, if there are few.
func texts(re *syntax.Regexp) (list []string, ok bool) {
	if re.Flags&syntax.FoldCase != 0 {
		return nil, false
	}
	switch re.Op {
	case syntax.OpEmptyMatch:
		return []string{""}, true
	case syntax.OpLiteral:
		return []string{string(re.Rune)}, !slices.Contains(re.Rune, utf8.RuneError) // RuneError also matches invalid UTF-8
	case syntax.OpCapture:
		return texts(re.Sub[0])
	case syntax.OpQuest:
		list, ok = texts(re.Sub[0])
		return append(list, ""), ok
	case syntax.OpCharClass:
		for i := 0; i+1 < len(re.Rune); i += 2 {
			for r := re.Rune[i]; r <= re.Rune[i+1]; r++ {
				if r == utf8.RuneError || len(list) == maxTexts {
					return nil, false
				}
				list = append(list, string(r))
			}
		}
		return list, true
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			more, ok := texts(sub)
			if !ok || len(list)+len(more) > maxTexts {
				return nil, false
			}
			list = append(list, more...)
		}
		return list, true
	case syntax.OpConcat:
		list = []string{""}
		for _, sub := range re.Sub {
			ends, ok := texts(sub)
			if !ok || len(list)*len(ends) > maxTexts {
				return nil, false
			}
			var longer []string
			for _, a := range list {
				for _, b := range ends {
					longer = append(longer, a+b)
				}
			}
			list = longer
		}
		return list, true
	}
	return nil, false
}
