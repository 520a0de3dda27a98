package traceql

import "strconv"

// Has is a condition on a value whose place and type are not known, which TraceQL elsewhere lacks.
// `has("v")` holds for spans that have it anywhere, see storage.Sought: as their ID, name or status
// message, or in any attribute. `tag("k", "v")` is a tag of Jaeger's search, see storage.Tag.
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

// atHas reports whether `has(` or `tag(` comes next. Without the parenthesis they are unknown fields.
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
		p.fail(name.pos, "%s() selects spans: it stands in braces", name.text)
	}
	p.hasCalls++
	p.advance()
	p.expect("(")
	text := func() string {
		v := p.tok.value
		if p.tok.kind != tokenValue || v.Type != String {
			p.unexpected("a string in quotes, for a number too")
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

// checkHas refuses an operator that takes has() or tag() for a value. before is how many of them
// were read before its left side.
func (p *parser) checkHas(pos int, o Op, before int) {
	if p.hasCalls > before && o != OpAnd && o != OpOr {
		p.fail(pos, "has() and tag() are joined with `&&` and `||`, and turned round with `!`: `%s` cannot be used with them", o)
	}
}
