package traceql

import "strings"

// fieldExpr reads an expression over one span, and stops at the first operator with a precedence below
// level.
func (p *parser) fieldExpr(level int) FieldExpr {
	p.enter()
	defer p.leave()
	hasCalls := p.hasCalls
	left := p.fieldOperand()
	for p.tok.kind == tokenSymbol {
		o, known := operators[p.tok.text]
		if !known || o.level < level {
			break
		}
		t := p.tok
		if o.field == OpNone {
			p.fail(t.pos, "`%s` goes between spansets, as in `{ … } %s { … }`, not between fields", t.text, t.text)
			break
		}
		p.advance()
		_, next := o.field.sides()
		right := p.fieldExpr(next)
		p.checkHas(t.pos, o.field, hasCalls)
		left = p.binary(t.pos, o.field, left, right)
	}
	return left
}

func (p *parser) fieldOperand() FieldExpr {
	t := p.tok
	switch {
	case p.accept("("):
		e := p.fieldExpr(0)
		p.expect(")")
		return e
	case p.accept("-"):
		x := p.fieldExpr(levelUnary + 1)
		if l, ok := x.(*Literal); ok && p.err == nil {
			return &Literal{p.negative(t.pos, l.Value)}
		}
		if typ := typeOf(x); typ != anyType && !typ.number() {
			p.fail(t.pos, "`-` applies to a number, and `%s` is %s", x, typ.article())
		}
		return &Unary{OpSub, x}
	case p.accept("!"):
		x := p.fieldExpr(levelUnary + 1)
		if typ := typeOf(x); typ != anyType && typ != Bool {
			p.fail(t.pos, "`!` applies to a condition, and `%s` is %s", x, typ.article())
		}
		return &Unary{OpNot, x}
	case t.kind == tokenValue:
		p.advance()
		return &Literal{t.value}
	case p.atHas():
		return p.has()
	case t.kind == tokenWord:
		if v, ok := constants[t.text]; ok {
			p.advance()
			return &Literal{v}
		}
	}
	return p.field()
}

// field reads an attribute or an intrinsic field.
func (p *parser) field() *Field {
	f := p.tok.field
	if p.tok.kind == tokenWord {
		f.Intrinsic = intrinsicByName[p.tok.text]
		if f.Intrinsic == NotIntrinsic {
			p.unknownField()
		}
	} else if p.tok.kind != tokenField {
		p.unexpected("a field or a value")
	}
	p.advance()
	return &f
}

func (p *parser) unknownField() {
	word := p.tok.text
	if p.next < len(p.text) && p.text[p.next] == '.' {
		// An attribute without its leading dot, such as service.name.
		name := word + strings.TrimRight(upTo(p.text[p.next:], " \t\r\n{}()=~!<>&|^,"), "\"")
		p.fail(p.tok.pos, "unknown field `%s`: attributes begin with a dot or a scope: `.%s`, `span.%s` or `resource.%s`", name, name, name, name)
		return
	}
	if fix := mistakes[strings.ToLower(word)]; fix != "" {
		p.unexpected("a field or a value")
		return
	}
	near := nearest(word, fieldWords)
	if near != "" && strings.Contains(word, ":") {
		p.fail(p.tok.pos, "unknown field %q: did you mean %q?", word, near)
		return
	}
	if near != "" {
		p.fail(p.tok.pos, "unknown field %q: did you mean %q? Attributes begin with a dot: `.%s`", word, near, word)
		return
	}
	p.fail(p.tok.pos, "unknown field %q: attributes begin with a dot, `.%s`, and strings need quotes, %q", word, word, word)
}

// fields reads a list of fields up to the closing parenthesis.
func (p *parser) fields() []*Field {
	p.expect("(")
	list := []*Field{p.field()}
	for p.accept(",") {
		list = append(list, p.field())
	}
	p.expect(")")
	return list
}
