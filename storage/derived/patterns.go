package derived

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
)

// Patterns run on every distinct span name while a block is written, so their number and size are limited.
const (
	maxPatterns     = 50
	maxPatternBytes = 500
	maxPatternSteps = 2000 // instructions of the compiled expression, which repetition multiplies
)

// pattern is one of a tenant's operation patterns.
type pattern struct {
	re *regexp.Regexp
	// replacement is the text for a match, in which $1 is a group. A template is its own replacement.
	replacement string
	isTemplate  bool
	literal     string // every match contains it
}

func compilePatterns(list []string) ([]pattern, error) {
	if len(list) > maxPatterns {
		return nil, fmt.Errorf("has %d entries, but at most %d are allowed", len(list), maxPatterns)
	}
	out := make([]pattern, len(list))
	for i, text := range list {
		if len(text) > maxPatternBytes {
			return nil, fmt.Errorf("pattern %d has %d bytes, but at most %d are allowed", i+1, len(text), maxPatternBytes)
		}
		var err error
		if expr, replacement, ok := strings.Cut(text, "=>"); ok {
			out[i], err = compileRegexp(strings.TrimSpace(expr), strings.TrimSpace(replacement))
		} else {
			out[i], err = compileTemplate(strings.TrimSpace(text))
		}
		if err != nil {
			return nil, fmt.Errorf("%.80q: %w", text, err)
		}
	}
	return out, nil
}

var (
	placeholder = regexp.MustCompile(`\{[A-Za-z_][\w.-]*\}`)
	reference   = regexp.MustCompile(`\$(?:\$|\{\w+\}|\w+)`)
)

// compileTemplate compiles a pattern such as /users/{name}.
func compileTemplate(text string) (pattern, error) {
	literals := placeholder.Split(text, -1)
	if len(literals) == 1 || strings.ContainsAny(text, `\^`) || strings.Contains(text, ".*") || strings.Contains(text, ".+") {
		return pattern{}, errors.New(`want a template with placeholders, such as "/users/{name}", or REGEXP => REPLACEMENT, such as "^job-[a-z]+$ => job-{name}"`)
	}
	p := pattern{replacement: text, isTemplate: true}
	for i, l := range literals {
		if len(l) > len(p.literal) {
			p.literal = l
		}
		literals[i] = regexp.QuoteMeta(l)
	}
	if strings.TrimSpace(p.literal) == "" {
		return p, errors.New("a template needs text besides its placeholders, because it would match every name")
	}
	var err error
	p.re, err = regexp.Compile(strings.Join(literals, `[^/?\s]+`))
	return p, err
}

// compileRegexp compiles the two sides of REGEXP => REPLACEMENT.
func compileRegexp(expr, replacement string) (p pattern, err error) {
	if p.re, err = regexp.Compile(expr); err != nil {
		return p, err
	}
	tree, err := syntax.Parse(expr, syntax.Perl)
	if err != nil {
		return p, err
	}
	if prog, err := syntax.Compile(tree.Simplify()); err != nil || len(prog.Inst) > maxPatternSteps {
		return p, errors.New("the regular expression is too large: use smaller counts of repetitions")
	}
	if p.re.MatchString("") {
		return p, errors.New("the regular expression matches the empty text: use + instead of *")
	}
	for _, ref := range reference.FindAllString(replacement, -1) {
		if ref != "$$" && !p.hasGroup(strings.Trim(ref, "${}")) {
			return p, fmt.Errorf("the regular expression has no group %s: write ${1}x for group 1 followed by x, and $$ for a dollar sign", ref)
		}
	}
	p.replacement, p.literal = replacement, requiredLiteral(tree)
	return p, nil
}

var backslashReference = regexp.MustCompile(`\\(?:\\|\d|g<\w+>)`)

// withBackslashGroups returns patterns in whose replacements \1 and \g<name> are groups, as in sed and Python.
// They are text after another backslash, and if there is no such group,
// because a configuration that was valid must stay so.
func withBackslashGroups(patterns []pattern) []pattern {
	patterns = slices.Clone(patterns)
	for i, p := range patterns {
		patterns[i].replacement = backslashReference.ReplaceAllStringFunc(p.replacement, func(ref string) string {
			name := groupName(ref)
			if !p.hasGroup(name) {
				return ref
			}
			return "${" + name + "}"
		})
	}
	return patterns
}

// groupName returns the name or the number in a match of backslashReference.
func groupName(ref string) string {
	return strings.TrimSuffix(strings.TrimPrefix(ref[1:], "g<"), ">")
}

// CheckGroups returns an error if a replacement has \2 or \g<name> and its expression has no such group. Compile
// accepts that as text. Patterns that Compile refuses give no error here.
func CheckGroups(list []string) error {
	patterns, _ := compilePatterns(list)
	for i, p := range patterns {
		for _, ref := range backslashReference.FindAllString(p.replacement, -1) {
			if ref != `\\` && !p.hasGroup(groupName(ref)) {
				return fmt.Errorf("%.80q: the regular expression has no group %s: put the part that it stands for in parentheses", list[i], ref)
			}
		}
	}
	return nil
}

func (p *pattern) hasGroup(name string) bool {
	n, err := strconv.Atoi(name)
	return err == nil && n <= p.re.NumSubexp() || slices.Contains(p.re.SubexpNames(), name)
}

// requiredLiteral returns a text that every match of an expression contains. It may be empty.
func requiredLiteral(re *syntax.Regexp) (longest string) {
	switch re.Op {
	case syntax.OpLiteral:
		if re.Flags&syntax.FoldCase == 0 && !slices.Contains(re.Rune, '\uFFFD') {
			return string(re.Rune)
		}
	case syntax.OpConcat, syntax.OpCapture, syntax.OpPlus:
		for _, sub := range re.Sub {
			if l := requiredLiteral(sub); len(l) > len(longest) {
				longest = l
			}
		}
	}
	return longest
}
