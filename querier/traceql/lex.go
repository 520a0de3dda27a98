package traceql

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/clewtrace/clew/storage/attrname"
)

type tokenKind uint8

const (
	tokenEnd    tokenKind = iota
	tokenWord             // a keyword, an intrinsic field, a constant
	tokenField            // an attribute, in token.field
	tokenValue            // a number, a duration or a string, in token.value
	tokenSymbol           // an operator, a parenthesis, a brace, `|` or `,`
)

type token struct {
	kind  tokenKind
	text  string // as written in the query
	pos   int    // byte offset in the query
	field Field
	value Value
}

// lexer splits a query into tokens, one at a time.
type lexer struct {
	text string
	next int
}

// token returns the next token. It must not be called again after an error.
func (l *lexer) token() (t token, err *Error) {
	if err := l.skipSpace(); err != nil {
		return t, err
	}
	t.pos = l.next
	rest := l.text[l.next:]
	if rest == "" {
		return t, nil
	}
	c, size := utf8.DecodeRuneInString(rest)
	switch {
	case c == '"' || c == '`':
		err = l.quoted(&t, byte(c))
	case c == '\'':
		err = l.errorf(t.pos, "strings need double quotes: write %s", strconv.Quote(upTo(rest[1:], "'")))
	case c == '“' || c == '”':
		err = l.errorf(t.pos, "strings need straight quotes: write %s", strconv.Quote(upTo(rest[size:], "“”")))
	case isDigit(rest[0]), c == '.' && len(rest) > 1 && isDigit(rest[1]):
		err = l.number(&t)
	case c == '.':
		l.next++
		err = l.attribute(&t, Field{})
	case c == '_' || unicode.IsLetter(c):
		err = l.word(&t)
	default:
		t.kind = tokenSymbol
		l.next += symbolSize(rest)
		if l.next == t.pos {
			err = l.errorf(t.pos, "`%c` means nothing here", c)
		}
	}
	t.text = l.text[t.pos:l.next]
	return t, err
}

func (l *lexer) errorf(pos int, format string, args ...any) *Error {
	return errorAt(l.text, pos, fmt.Sprintf(format, args...))
}

// skipSpace skips whitespace and comments, `// …` and `/* … */`.
func (l *lexer) skipSpace() *Error {
	for {
		rest := strings.TrimLeftFunc(l.text[l.next:], unicode.IsSpace)
		l.next = len(l.text) - len(rest)
		switch {
		case strings.HasPrefix(rest, "//"):
			l.next += len(upTo(rest, "\n"))
		case strings.HasPrefix(rest, "/*"):
			end := strings.Index(rest[2:], "*/")
			if end < 0 {
				return l.errorf(l.next, "the comment is not closed: add `*/`")
			}
			l.next += end + 4
		default:
			return nil
		}
	}
}

// upTo returns the part of s before the first character that is in ends, or all of s.
func upTo(s, ends string) string {
	if i := strings.IndexAny(s, ends); i >= 0 {
		return s[:i]
	}
	return s
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// symbolSize returns the length of the symbol at the start of s, or 0 if there is none.
func symbolSize(s string) int {
	for n := min(3, len(s)); n > 0; n-- {
		if _, ok := operators[s[:n]]; ok {
			return n
		}
		if _, ok := mistakes[s[:n]]; ok && !unicode.IsLetter(rune(s[0])) {
			return n
		}
	}
	if strings.IndexByte("!|(){},", s[0]) >= 0 {
		return 1
	}
	return 0
}

func (l *lexer) quoted(t *token, quote byte) *Error {
	for i := t.pos + 1; i < len(l.text); i++ {
		switch {
		case l.text[i] == '\\' && quote == '"':
			i++
		case l.text[i] == quote:
			l.next = i + 1
			s, err := strconv.Unquote(l.text[t.pos:l.next])
			if err != nil {
				return l.errorf(t.pos, "the string has a line break or an unknown escape: write `\\n`, and `\\\\` for a backslash, or put it in backticks")
			}
			t.kind, t.value = tokenValue, Value{Type: String, S: s}
			return nil
		}
	}
	return l.errorf(t.pos, "the string is not closed: add `%c`", quote)
}

// number reads an integer, a float or a duration. Text that starts with a dot and is none of these is read
// as an attribute.
func (l *lexer) number(t *token) *Error {
	end := t.pos
	for end < len(l.text) {
		c, size := utf8.DecodeRuneInString(l.text[end:])
		sign := (c == '+' || c == '-') && (l.text[end-1]|0x20) == 'e' && end+1 < len(l.text) && isDigit(l.text[end+1])
		if c != '.' && c != '_' && !unicode.IsLetter(c) && !unicode.IsDigit(c) && !sign {
			break
		}
		end += size
	}
	text := l.text[t.pos:end]
	l.next, t.kind = end, tokenValue
	switch {
	case strings.Trim(text, "0123456789") == "":
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil {
			return l.errorf(t.pos, "%s is too large: the largest integer is %d", text, math.MaxInt64)
		}
		t.value = Value{Type: Int, N: n}
		return nil
	case strings.Trim(text, "0123456789.eE+-") == "":
		if f, err := strconv.ParseFloat(text, 64); err == nil {
			t.value = Value{Type: Float, F: f}
			return nil
		}
	}
	if d, ok := parseDuration(text); ok {
		t.value = Value{Type: Duration, N: d}
		return nil
	}
	if text[0] == '.' {
		l.next = t.pos + 1
		return l.attribute(t, Field{})
	}
	return l.errorf(t.pos, "`%s` is not a number or a duration: durations look like 100ms, 1.5s or 1h30m", text)
}

var units = map[string]time.Duration{
	"ns": 1, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond,
	"ms": time.Millisecond, "s": time.Second, "m": time.Minute, "h": time.Hour,
	"d": 24 * time.Hour, "w": 7 * 24 * time.Hour, "y": 365 * 24 * time.Hour,
}

// parseDuration reads numbers with units: 1h30m, 1.5s, 2d. It returns nanoseconds.
func parseDuration(s string) (int64, bool) {
	sum := int64(0)
	for s != "" {
		digits := len(s) - len(strings.TrimLeft(s, "0123456789."))
		unit := len(s) - digits
		if i := strings.IndexAny(s[digits:], "0123456789."); i >= 0 {
			unit = i
		}
		size, known := units[s[digits:digits+unit]]
		if !known {
			return 0, false
		}
		whole, fraction, _ := strings.Cut(s[:digits], ".")
		n, err := strconv.ParseInt("0"+whole, 10, 64)
		if err != nil || n > (math.MaxInt64-sum)/int64(size) || whole+fraction == "" {
			return 0, false
		}
		sum += n * int64(size)
		if fraction != "" {
			f, err := strconv.ParseFloat("0."+fraction, 64)
			part := int64(math.Round(f * float64(size)))
			if err != nil || part > math.MaxInt64-sum {
				return 0, false
			}
			sum += part
		}
		s = s[digits+unit:]
	}
	return sum, true
}

// word reads a keyword or the name of a field: `duration`, `span:name`, `span.a`,
// `parent.resource.a`.
func (l *lexer) word(t *token) *Error {
	t.kind = tokenWord
	word := letters(l.text[l.next:])
	l.next += len(word)
	rest := l.text[l.next:]
	scope := scopeOf(word)
	switch {
	case strings.HasPrefix(rest, ":"):
		l.next += 1 + len(letters(rest[1:]))
	case strings.HasPrefix(rest, ".") && word == "parent":
		l.next++
		return l.parent(t)
	case strings.HasPrefix(rest, ".") && word == ScopeTrace.String():
		l.next++
		return l.attribute(t, Field{Scope: ScopeTrace})
	case strings.HasPrefix(rest, ".") && scope != ScopeNone:
		l.next++
		return l.attribute(t, Field{Scope: scope})
	}
	return nil
}

// parent reads what follows `parent.`: a field with a scope, or an attribute.
func (l *lexer) parent(t *token) *Error {
	word := letters(l.text[l.next:])
	after := l.text[l.next+len(word):]
	switch scope := scopeOf(word); {
	case strings.HasPrefix(after, ":"):
		name := word + ":" + letters(after[1:])
		i := intrinsicByName[name]
		if i == NotIntrinsic || scope == ScopeNone {
			return l.errorf(l.next, "a parent has no field `%s`", name)
		}
		l.next += len(name)
		t.kind, t.field = tokenField, Field{Parent: true, Intrinsic: i}
		return nil
	case strings.HasPrefix(after, ".") && scope != ScopeNone:
		l.next += len(word) + 1
		return l.attribute(t, Field{Parent: true, Scope: scope})
	}
	return l.attribute(t, Field{Parent: true})
}

// letters returns the word at the start of s.
func letters(s string) string {
	return s[:len(s)-len(strings.TrimLeftFunc(s, func(r rune) bool {
		return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r)
	}))]
}

// attribute reads the key of an attribute.
func (l *lexer) attribute(t *token, f Field) *Error {
	key, at, err := attrname.ScanKey(l.text[l.next:])
	l.next += at
	if err != nil {
		return l.errorf(l.next, "%v", err)
	}
	if key == "" {
		return l.errorf(l.next, "the name of an attribute is missing after `%s`", l.text[t.pos:l.next])
	}
	f.Name = key
	t.kind, t.field = tokenField, f
	return nil
}
