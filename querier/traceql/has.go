package traceql

import "strconv"

// Has matches a value whose location and type are unknown. It is a Clew extension to TraceQL. `has("v")`
// matches spans that have the value as their ID, name or status message, or in any attribute (see
// storage.Sought). `tag("k", "v")` matches like a tag in Jaeger's search (see storage.Tag).
type Has struct {
	Key   *string // nil for has()
	Value string
}

func (*Has) fieldExpr() {}

func (h *Has) String() string {
	if h.Key == nil {
		return "has(" + strconv.Quote(h.Value) + ")"
	}
	return "tag(" + strconv.Quote(*h.Key) + ", " + strconv.Quote(h.Value) + ")"
}

// atHas reports whether `has(` or `tag(` comes next. Without the parenthesis, these words are unknown
// fields.
func (p *parser) atHas() bool {
	if !p.word("has") && !p.word("tag") {
		return false
	}
	ahead := p.lexer
	t, err := ahead.token()
	return err == nil && t.text == "("
}

// has reads `has(…)` or `tag(…)`.
func (p *parser) has() *Has {
	h, name := &Has{}, p.tok
	if !p.inFilter {
		p.fail(name.pos, "%s() selects spans: put it in braces", name.text)
	}
	p.hasCalls++
	p.advance()
	p.expect("(")
	text := func() string {
		v := p.tok.value
		if p.tok.kind != tokenValue || v.Type != String {
			p.unexpected("a quoted string (quote numbers too)")
		}
		p.advance()
		return v.S
	}
	if name.text == "tag" {
		key := text()
		h.Key = &key
		p.expect(",")
	}
	h.Value = text()
	p.expect(")")
	return h
}

// checkHas rejects an operator that uses has() or tag() as a value. before is the value of p.hasCalls
// before the operator's left operand was parsed.
func (p *parser) checkHas(pos int, o Op, before int) {
	if p.hasCalls > before && o != OpAnd && o != OpOr {
		p.fail(pos, "has() and tag() are joined with `&&` and `||`, and negated with `!`: `%s` cannot be used with them", o)
	}
}
