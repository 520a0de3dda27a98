package filter

import (
	"fmt"
	"regexp"
	"regexp/syntax"

	"github.com/jaegertracing/jaeger-idl/query/expression/v1"
)

func membership(negated bool, ref reference, l *listTerm) (predicate, error) {
	if l == nil || len(l.Values) == 0 {
		return nil, fmt.Errorf("wants a list with values as its second arg")
	}
	c := &comparison{"eq", negated, ref, make([]value, len(l.Values))}
	for i, s := range l.Values {
		v, err := constantOf(s, l.Type)
		if err == nil {
			c.with[i], err = constantFor(ref, v)
		}
		if err != nil {
			return nil, err
		}
	}
	return c, nil
}

func pattern(ref reference, s *scalarTerm) (predicate, error) {
	if s == nil || s.Type != "" && s.Type != string(expression.ValueTypeString) {
		return nil, fmt.Errorf("wants a text as its second arg")
	}
	re, err := syntax.Parse(s.Value, syntax.Perl)
	if err == nil {
		err = portable(re)
	}
	if err != nil {
		return nil, err
	}
	machine, err := regexp.Compile(s.Value)
	if err != nil {
		return nil, err
	}
	f, _ := ref.(*field)
	if f == nil || kindOf(f.Type) == text && enumWords(f.Type) == nil {
		return &textMatch{ref, machine.MatchString, []string{`.*(?-s:` + s.Value + `).*`}}, nil
	}
	if kindOf(f.Type) != text {
		return nil, fmt.Errorf("%s.%s is a %s, not a text", f.Level, f.Name, f.Type)
	}
	c := &comparison{op: "eq", l: ref}
	for _, w := range enumWords(f.Type) {
		if machine.MatchString(w) {
			c.with = append(c.with, value{kind: text, text: w})
		}
	}
	return c, nil
}

// portable refuses the regular expressions that Jaeger refuses because its storage backends disagree on
// them.
func portable(re *syntax.Regexp) error {
	switch re.Op {
	case syntax.OpBeginLine, syntax.OpEndLine, syntax.OpBeginText, syntax.OpEndText:
		return fmt.Errorf("matches anywhere in the value: ^ and $ are not allowed")
	case syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		return fmt.Errorf(`\b and \B are not allowed`)
	}
	if re.Flags&syntax.NonGreedy != 0 {
		return fmt.Errorf("asks only whether there is a match: *? and the like are not allowed")
	}
	if re.Flags&syntax.FoldCase != 0 {
		return fmt.Errorf("is case-sensitive: (?i) is not allowed")
	}
	for _, sub := range re.Sub {
		if err := portable(sub); err != nil {
			return err
		}
	}
	return nil
}
