package traceql

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/clewtrace/clew/internal/shorten"
)

// Limits restrict the size and complexity of a query.
type Limits struct {
	// Bytes is the maximum length of the query. If it is 0, only the size of the request limits the query.
	Bytes int
	// Tokens is the maximum number of words, values and symbols, which determines the cost of a query. 0
	// means no limit.
	Tokens int
	// Depth is the maximum nesting depth of parentheses and operators.
	Depth int
	// Selections is the maximum number of `{ … }` filters. Each filter uses memory for every inspected
	// span.
	Selections int
	// By is the maximum number of fields in the `by` of a metrics query.
	By int
	// Regex is the maximum length of a regular expression in bytes.
	Regex int
}

// DefaultLimits are the limits that Parse applies.
var DefaultLimits = Limits{Tokens: 128 << 10, Depth: 200, Selections: 200, By: 100, Regex: 4 << 10}

// Parse parses a query. Any error is an *Error.
func Parse(text string) (*Query, error) { return DefaultLimits.Parse(text) }

// ParseSent parses a query that another process has already parsed and formatted with String. It applies
// higher limits, because String may add parentheses that would push a valid query over the default limits.
func ParseSent(text string) (*Query, error) { return sentLimits().Parse(text) }

func sentLimits() Limits {
	l := DefaultLimits
	l.Tokens, l.Depth = 4*l.Tokens, 4*l.Depth
	return l
}

// Parse parses a query with the limits l. Any error is an *Error.
func (l Limits) Parse(text string) (*Query, error) {
	if l.Bytes > 0 && len(text) > l.Bytes {
		return nil, errorAt(text[:l.Bytes], l.Bytes, fmt.Sprintf("the query has more than %d bytes", l.Bytes))
	}
	p := parser{text: text, limits: l}
	if !utf8.ValidString(text) {
		return nil, errorAt(text, len(strings.ToValidUTF8(upToInvalid(text), "")), "the query is not valid UTF-8")
	}
	p.advance()
	q := p.query()
	if p.err != nil {
		return nil, p.err
	}
	return q, nil
}

// upToInvalid returns the text before the first byte that is not valid UTF-8.
func upToInvalid(text string) string {
	for i, c := range text {
		if c == utf8.RuneError && !strings.HasPrefix(text[i:], "\uFFFD") {
			return text[:i]
		}
	}
	return text
}

// parser is a recursive descent parser. It checks types as it goes, while it still knows the positions of
// the tokens. After the first error every token reads as the end of the query, so all parse functions
// return, and their results are discarded.
type parser struct {
	lexer
	limits    Limits
	tok, last token
	tokens    int // read so far
	depth     int // current nesting depth
	filters   int // read so far
	hasCalls  int // has() and tag() read so far
	joins     int // operators that join texts, read so far
	inFilter  bool
	err       *Error
}

func (p *parser) advance() {
	p.last = p.tok
	if p.err != nil {
		return
	}
	t, err := p.token()
	if err != nil {
		p.err, t = err, token{pos: t.pos}
	}
	p.tok = t
	if p.tokens++; p.limits.Tokens > 0 && p.tokens > p.limits.Tokens {
		p.fail(t.pos, "the query has more than %d tokens (words, values and operators)", p.limits.Tokens)
	}
}

func (p *parser) fail(pos int, format string, args ...any) {
	if p.err == nil {
		p.err = p.errorf(pos, format, args...)
	}
	p.tok = token{pos: pos}
}

// enter counts a level of nesting; leave ends it.
func (p *parser) enter() {
	if p.depth++; p.depth > p.limits.Depth {
		p.fail(p.tok.pos, "the query is nested deeper than %d levels", p.limits.Depth)
	}
}

func (p *parser) leave() { p.depth-- }

func (p *parser) symbol(text string) bool {
	return p.tok.kind == tokenSymbol && p.tok.text == text
}

func (p *parser) word(text string) bool {
	return p.tok.kind == tokenWord && p.tok.text == text
}

// accept skips a symbol if it is the next token.
func (p *parser) accept(text string) bool {
	ok := p.symbol(text)
	if ok {
		p.advance()
	}
	return ok
}

// expect skips a symbol that must be the next token.
func (p *parser) expect(text string) {
	if !p.accept(text) {
		p.unexpected("`" + text + "`")
	}
}

// unexpected reports the current token as an error. fits describes what was expected instead.
func (p *parser) unexpected(fits string) {
	found := "the end of the query"
	if p.tok.kind != tokenEnd {
		found = "`" + shorten.Runes(p.tok.text, maxShown) + "`"
	}
	hint := ""
	if fix := mistakes[strings.ToLower(p.tok.text)]; fix != "" {
		hint = ": " + fix
	} else if i := strings.IndexAny(p.last.field.Name, "+-*/%"); i >= 0 && p.last.kind == tokenField {
		hint = fmt.Sprintf(": `%s` is one name; put spaces around the `%c` to calculate", p.last.text, p.last.field.Name[i])
	}
	p.fail(p.tok.pos, "found %s, expected %s%s", found, fits, hint)
}

// maxShown limits the characters of a query that an error quotes.
const maxShown = 40

func (p *parser) query() *Query {
	q := &Query{}
	pos := p.tok.pos
	switch e := p.pipeline(false).(type) {
	case MetricsExpr:
		if _, ok := e.(*Literal); ok {
			p.fail(pos, "a query selects spans, as in `{ duration > 1s }`; a number alone does not")
		}
		q.Metrics = e
	case *Pipeline:
		q.Pipeline = e
	case ScalarExpr:
		p.fail(pos, "`%s` is a number: compare it, as in `%s > 1`", e, e)
	}
	for p.word("with") {
		p.advance()
		p.hints(q)
	}
	if p.err == nil && p.tok.kind != tokenEnd {
		p.afterQuery(q)
	}
	return q
}

func (p *parser) afterQuery(q *Query) {
	if m, ok := q.Metrics.(*MetricsPipeline); ok && operators[p.tok.text].field.calculates() {
		p.fail(p.tok.pos, "to calculate with series, put the query in parentheses: `(%s) %s …`", m, p.tok.text)
		return
	}
	p.unexpected("`|` or an operator")
}

// hints reads `(name=value, …)`. The parser does not interpret them.
func (p *parser) hints(q *Query) {
	p.expect("(")
	for {
		h := Hint{Name: p.tok.text}
		if p.tok.kind != tokenWord {
			p.unexpected("the name of a hint")
			return
		}
		p.advance()
		p.expect("=")
		minus := p.accept("-")
		h.Value = p.tok.value
		if v, ok := constants[p.tok.text]; ok && p.tok.kind == tokenWord {
			h.Value = v
		} else if p.tok.kind != tokenValue {
			p.unexpected("a value")
			return
		}
		if minus {
			h.Value = p.negative(p.tok.pos, h.Value)
		}
		p.advance()
		q.Hints = append(q.Hints, h)
		if !p.accept(",") {
			break
		}
	}
	p.expect(")")
}

// negative returns -v. It reports an error if v is not a number.
func (p *parser) negative(pos int, v Value) Value {
	if !v.Type.number() {
		p.fail(pos, "`-` applies to a number, not to `%s`", v)
	}
	v.N, v.F = -v.N, -v.F
	return v
}
