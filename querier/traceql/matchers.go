package traceql

// Matchers extracts the complete conditions from a partly typed query, so that autocompletion can suggest
// values that match them. For `{ .a = "b" && .c = }` it returns `{ .a = "b" }`. It returns nil if no
// complete condition remains, if the grouping of the conditions is ambiguous, or if the query has several
// span filters.
func Matchers(text string) *Filter {
	l := lexer{text: text}
	braces, depth := 0, 0
	first, begin, end := 0, 0, len(text) // first and end enclose all conditions; begin is the start of the next one
	var conditions []string
	either := false
	for n := 0; ; n++ {
		if n > DefaultLimits.Tokens {
			return nil
		}
		t, err := l.token()
		if err != nil || t.kind == tokenEnd {
			if braces == 1 && depth == 0 && err == nil {
				conditions = append(conditions, text[begin:])
			}
			break
		}
		if t.kind != tokenSymbol {
			continue
		}
		switch inside := braces == 1; {
		case t.text == "{" && braces > 0:
			return nil
		case t.text == "{":
			braces, first, begin = 1, l.next, l.next
		case t.text == "(" && inside:
			depth++
		case t.text == ")" && inside:
			depth--
		case inside && depth == 0 && (t.text == "&&" || t.text == "}"):
			conditions = append(conditions, text[begin:t.pos])
			begin = l.next
			if t.text == "}" {
				braces, end = 2, t.pos
			}
		case inside && depth == 0 && t.text == "||":
			either = true
		}
	}
	if either { // no operand of || can be dropped, so use the whole filter or nothing
		return condition(text[first:end])
	}
	var all *Filter
	for _, c := range conditions {
		f := condition(c)
		if f != nil && all != nil {
			f = &Filter{&Binary{Op: OpAnd, L: all.Expr, R: f.Expr}}
		}
		if f != nil {
			all = f
		}
	}
	return all
}

// condition parses one operand of `&&`. It returns nil if the text is not a valid, non-constant condition.
func condition(text string) *Filter {
	q, err := Parse("{" + text + "\n}")
	if err != nil || q.Pipeline == nil || len(q.Pipeline.Stages) != 1 {
		return nil
	}
	f, ok := q.Pipeline.Stages[0].(*Filter)
	if !ok || typeOf(f.Expr) != Bool {
		return nil
	}
	if _, constant := f.Expr.(*Literal); constant {
		return nil
	}
	return f
}
