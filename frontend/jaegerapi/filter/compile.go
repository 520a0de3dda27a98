package filter

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jaegertracing/jaeger-idl/query/expression/v1"
)

// compiler turns calls into predicates.
type compiler struct {
	bound []string // the levels of the enclosing `some` operators
	depth int
}

func compile(c *call) (*Filter, error) {
	root, err := (&compiler{}).call(c)
	if err != nil {
		return nil, err
	}
	return &Filter{root, c}, nil
}

func (c *compiler) call(from *call) (predicate, error) {
	if c.depth++; c.depth > maxDepth {
		return nil, errTooDeep
	}
	defer func() { c.depth-- }()
	p, err := c.operator(from)
	if err != nil && !errors.Is(err, errTooDeep) {
		return nil, fmt.Errorf("%s: %w", from.Op, err)
	}
	return p, err
}

// operator checks the arguments of a call, and returns its predicate.
func (c *compiler) operator(from *call) (predicate, error) {
	args := from.Args
	wants := func(n int) error {
		if len(args) != n {
			return fmt.Errorf("wants %d args, has %d", n, len(args))
		}
		return nil
	}
	for i := range args {
		if n := args[i].countSet(); n != 1 {
			return nil, errTerm
		}
	}
	switch op := expression.Operator(from.Op); op {
	case expression.OpAnd, expression.OpOr:
		if len(args) < 2 {
			return nil, fmt.Errorf("wants 2 args or more, has %d", len(args))
		}
		list := make(conjunction, len(args))
		for i := range args {
			var err error
			if list[i], err = c.predicate(&args[i]); err != nil {
				return nil, err
			}
		}
		if op == expression.OpOr {
			return disjunction(list), nil
		}
		return list, nil
	case expression.OpNot:
		if err := wants(1); err != nil {
			return nil, err
		}
		p, err := c.predicate(&args[0])
		return not{p}, err
	case expression.OpExists:
		if err := wants(1); err != nil {
			return nil, err
		}
		ref, err := c.reference(&args[0])
		return exists{ref}, err
	case expression.OpSome:
		if err := wants(2); err != nil {
			return nil, err
		}
		return c.some(args)
	case expression.OpEq, expression.OpNe, expression.OpGt, expression.OpLt, expression.OpGte, expression.OpLte:
		if err := wants(2); err != nil {
			return nil, err
		}
		return c.comparison(from.Op, args)
	case expression.OpIn, expression.OpNotIn, expression.OpRegex, expression.OpPhrase, expression.OpFulltext:
		if err := wants(2); err != nil {
			return nil, err
		}
		ref, err := c.reference(&args[0])
		if err != nil {
			return nil, err
		}
		switch op {
		case expression.OpRegex:
			return pattern(ref, args[1].Scalar)
		case expression.OpIn, expression.OpNotIn:
			return membership(op == expression.OpNotIn, ref, args[1].List)
		}
		return search(op == expression.OpPhrase, ref, args[1].List)
	}
	return nil, fmt.Errorf("is not an operator: want one of %s", words(expression.Operators()))
}

func words[T ~string](list []T) string {
	out := make([]string, len(list))
	for i, w := range list {
		out[i] = string(w)
	}
	return strings.Join(out, ", ")
}

// countSet returns how many members are set.
func (t *term) countSet() (n int) {
	for _, is := range []bool{t.Attr != nil, t.Field != nil, t.Nested != nil, t.Scalar != nil, t.List != nil, t.Call != nil} {
		if is {
			n++
		}
	}
	return n
}

func (c *compiler) predicate(t *term) (predicate, error) {
	if t.Call == nil {
		return nil, errors.New("wants calls as args")
	}
	return c.call(t.Call)
}

func (c *compiler) some(args []term) (predicate, error) {
	if args[0].Nested == nil || args[1].Call == nil {
		return nil, fmt.Errorf("wants nested, and a call")
	}
	level := args[0].Nested.Level
	if level != string(expression.LevelEvent) && level != string(expression.LevelLink) {
		return nil, fmt.Errorf("level %.40q: want event or link", level)
	}
	if slices.Contains(c.bound, level) {
		return nil, fmt.Errorf("%s: is nested in another some of the same level, which is ambiguous", level)
	}
	c.bound = append(c.bound, level)
	defer func() { c.bound = c.bound[:len(c.bound)-1] }()
	p, err := c.call(args[1].Call)
	return anyElement{level == string(expression.LevelEvent), p}, err
}

func (c *compiler) reference(t *term) (reference, error) {
	switch {
	case t.Attr != nil:
		level := expression.Level(t.Attr.Level)
		if t.Attr.Key == "" {
			return nil, fmt.Errorf("attr has no key")
		}
		if levels := expression.Levels(); level != "" && !slices.Contains(levels, level) {
			return nil, fmt.Errorf("level %.40q: want %s, or none", level, words(levels))
		}
		return &attribute{t.Attr.Key, level, slices.Contains(c.bound, string(level))}, nil
	case t.Field != nil:
		f, err := builtin(t.Field.Level, t.Field.Name)
		if err == nil {
			f.isBound = slices.Contains(c.bound, t.Field.Level)
		}
		return f, err
	}
	return nil, fmt.Errorf("wants attr or field as its first arg")
}

// mirrored maps an operator to the one that gives the same result with swapped operands.
var mirrored = map[string]string{"gt": "lt", "lt": "gt", "gte": "lte", "lte": "gte"}

func (c *compiler) comparison(op string, args []term) (predicate, error) {
	if args[0].Scalar != nil && args[1].Scalar == nil {
		if args = []term{args[1], args[0]}; mirrored[op] != "" {
			op = mirrored[op]
		}
	}
	negated := op == "ne"
	ordered := mirrored[op] != ""
	if negated {
		op = "eq"
	}
	var sides [2]reference
	var constants [2]value
	for i := range args {
		var err error
		if s := args[i].Scalar; s == nil {
			if sides[i], err = c.reference(&args[i]); err != nil {
				return nil, fmt.Errorf("compares attributes, fields and scalars: %w", err)
			}
		} else if constants[i], err = constantOf(s.Value, s.Type); err != nil {
			return nil, err
		}
		f, _ := sides[i].(*field)
		if ordered && (f != nil && enumWords(f.Type) != nil || constants[i].kind == boolean) {
			return nil, fmt.Errorf("these values have no order")
		}
	}
	l, _ := sides[0].(*field)
	r, _ := sides[1].(*field)
	switch {
	case sides[0] == nil: // two constants
		if a, b := constants[0], constants[1]; a.kind != untyped && b.kind != untyped && a.kind != b.kind && min(a.kind, b.kind) != integer {
			return nil, fmt.Errorf("%.100q and %.100q are of different types", a.text, b.text)
		}
		return always(satisfies(op, constants[0], constants[1]) != negated), nil
	case sides[1] == nil:
		v, err := constantFor(sides[0], constants[1])
		return &comparison{op, negated, sides[0], []value{v}}, err
	case l != nil && r != nil && kindOf(l.Type) != kindOf(r.Type):
		return nil, fmt.Errorf("%s.%s and %s.%s are of different types", l.Level, l.Name, r.Level, r.Name)
	}
	return &referenceComparison{op, negated, sides[0], sides[1]}, nil
}

// constantFor converts a constant to the type of a field.
func constantFor(ref reference, v value) (value, error) {
	f, ok := ref.(*field)
	if !ok {
		return v, nil
	}
	v, err := v.ofField(f.Field)
	if strings.HasSuffix(strings.ToLower(f.Name), "spanid") {
		v.text = idText(v.text, 16)
	} else if f.Name == expression.SpanFieldTraceID {
		v.text = idText(v.text, 32)
	}
	return v, err
}

// idText returns an ID in lower case with leading zeros.
func idText(s string, digits int) string {
	full := strings.Repeat("0", max(0, digits-len(s))) + strings.ToLower(s)
	if _, err := hex.DecodeString(full); err != nil || len(full) != digits || s == "" {
		return s
	}
	return full
}
