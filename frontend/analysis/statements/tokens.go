package statements

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

type tokenKind uint8

const (
	symbol tokenKind = iota
	space            // or a comment
	word
	quotedName
	literal // or a parameter

	// sqlWriter makes the other kinds. Those from enclosed on have brackets.
	ordinal  // the number of a column
	dynamic  // a statement that was in a string
	enclosed // brackets and what they enclose
	tuple    // enclosed literals
	row      // what the first brackets after VALUES enclose
)

var (
	stringPrefixes = setOf("B BR E N R RB U X")
	afterValue     = setOf("AND OR AS FROM WHERE THEN WHEN ELSE END ORDER GROUP HAVING LIMIT UNION RETURNING")
	uuid           = regexp.MustCompile(`^(?i)[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}`)
	dollarQuote    = regexp.MustCompile(`^\$([A-Za-z_]\w*)?\$`)
	// formatParameter matches the placeholders of Python's drivers.
	formatParameter = regexp.MustCompile(`^%(\([^()]+\))?[sdbt]\b`)
	typedParameter  = regexp.MustCompile(`^\{\w+: ?[A-Z][^{}]*\}`)
)

// scan returns the kind and the length of the first token of s. before is the byte that precedes s. Each
// token also ends with the text, which may have been cut.
func (l *language) scan(s string, before byte) (tokenKind, int) {
	spaces := l.spaceLength(s)
	// After a name, :b is a path, @b is a link and .5 is a field.
	attached := isWordByte(before) || strings.IndexByte("\"'`)]}?@", before) >= 0
	switch b := s[0]; {
	case spaces > 0:
		return space, spaces
	case b == '\'' || b == '"' && l.doubleQuotes == aString:
		return literal, l.stringLength(s)
	case b == '"' && l.doubleQuotes >= nameOrString:
		return quotedName, quotedLength(s, b, l.backslash)
	case b == '"' || b == '`' || b == '[' && l.has(bracketNames):
		return quotedName, quotedLength(s, closing(b), never)
	case byteAt(s, 8) == '-' && matchLength(uuid, s) > 0: // Cassandra does not quote them
		return literal, matchLength(uuid, s)
	case isDigit(b) || b == '.' && isDigit(byteAt(s, 1)) && !attached:
		return number(s)
	case isWordByte(b):
		return l.word(s)
	case strings.HasPrefix(s, "::"):
		return symbol, 2
	}
	n := l.symbolicLength(s, attached)
	if n == 0 {
		return symbol, 1
	}
	return literal, n
}

// spaceLength returns the length of the white space or the comment with which s begins, or 0.
func (l *language) spaceLength(s string) int {
	isComment := strings.HasPrefix(s, "--") && !l.has(arrows) && (!l.has(spacedDashes) || byteAt(s, 2) <= ' ')
	for _, start := range l.comments {
		isComment = isComment || strings.HasPrefix(s, start)
	}
	switch {
	case s[0] <= ' ':
		return 1
	case strings.HasPrefix(s, "\uFEFF"):
		return len("\uFEFF")
	case isComment:
		return lengthBefore(s, "\r\n")
	case !strings.HasPrefix(s, "/*"):
		return 0
	}
	depth := 1
	for i := 2; i+1 < len(s); i++ {
		switch pair := s[i : i+2]; {
		case pair == "*/" && depth == 1:
			return i + 2
		case pair == "*/":
			i, depth = i+1, depth-1
		case pair == "/*" && l.has(nestedComments):
			i, depth = i+1, depth+1
		}
	}
	return len(s)
}

// word reads a name, a keyword, or a string with a prefix such as N or _utf8.
func (l *language) word(s string) (tokenKind, int) {
	n := wordLength(s)
	quote := byteAt(s, n)
	if quote != '\'' && (quote != '"' || l.doubleQuotes != aString) {
		return word, n
	}
	switch prefix := strings.ToUpper(s[:n]); {
	case (prefix == "Q" || prefix == "NQ") && l.has(chosenQuotes) && n+1 < len(s):
		return literal, lengthThrough(s, n+2, string([]byte{closing(s[n+1]), quote}))
	case prefix == "E":
		return literal, n + quotedLength(s[n:], quote, always)
	case stringPrefixes[prefix] || prefix[0] == '_':
		return literal, n + l.stringLength(s[n:])
	}
	return word, n
}

// number reads a number with its unit, such as 1.5e-3, 0xFF or 12h, or a name such as 2fa_codes.
func number(s string) (tokenKind, int) {
	n := wordLength(s)
	_, suffix, _ := strings.Cut(s[:n], "_")
	if byteAt(suffix, 0) > '9' && !strings.HasPrefix(s, "0x") {
		return word, n
	}
	for n < len(s) && (isWordByte(s[n]) || s[n] == '.' || (s[n] == '-' || s[n] == '+') && s[n-1]|0x20 == 'e') {
		n++
	}
	return literal, n
}

// symbolicLength returns the length of a parameter or a string that begins with a symbol, or 0.
func (l *language) symbolicLength(s string, attached bool) int {
	b, next := s[0], byteAt(s, 1)
	if b == '$' && l.has(dollarQuotes) && !isDigit(next) && (!attached || next == '$') {
		n := matchLength(dollarQuote, s)
		if n > 0 {
			return lengthThrough(s, n, s[:n])
		}
	}
	switch {
	case b == '?':
		return len(s) - len(strings.TrimLeft(s[1:], digits))
	case b == '%' && next == 's' && !isWordByte(byteAt(s, 2)): // the common case, without a regular expression
		return 2
	case b == '%':
		return matchLength(formatParameter, s)
	case b == '{' && l.has(typedParameters):
		return matchLength(typedParameter, s)
	case attached || b != '$' && strings.IndexByte(l.parameters, b) < 0:
		return 0
	case next == '?': // an instrumentation has replaced the number in $1
		return 2
	case isDigit(next):
		_, n := number(s[1:])
		return 1 + n
	case isWordByte(next):
		return 1 + wordLength(s[1:])
	}
	return 0
}

func (l *language) stringLength(s string) int {
	if !l.has(tripleQuotes) || byteAt(s, 1) != s[0] || byteAt(s, 2) != s[0] {
		return quotedLength(s, s[0], l.backslash)
	}
	for i := 3; i < len(s); i++ {
		if s[i] == '\\' {
			i++
		} else if strings.HasPrefix(s[i:], s[:3]) {
			return i + 3
		}
	}
	return len(s)
}

// quotedLength returns the length of a string or a name, within which the closing quote is doubled.
func quotedLength(s string, quote byte, backslash escaping) int {
	for i := 1; i < len(s); i++ {
		next := byteAt(s, i+1)
		switch {
		case s[i] == '\\' && backslash == perhaps && next == quote:
			if mayFollowValue(s[i+2:]) { // 'C:\'
				return i + 2
			}
			i, backslash = i+1, always
		case s[i] == '\\' && backslash != never, s[i] == quote && next == quote:
			i++
		case s[i] == quote:
			return i + 1
		}
	}
	return len(s)
}

// mayFollowValue reports whether s begins with the end of a value, an item or a clause.
func mayFollowValue(s string) bool {
	s = strings.TrimLeft(s, whiteSpace)
	next := strings.ToUpper(s[:wordLength(s)])
	return s == "" || strings.IndexByte(",);", s[0]) >= 0 || afterValue[next]
}

// lengthThrough returns the length of s up to and including the first end after an offset.
func lengthThrough(s string, from int, end string) int {
	_, rest, _ := strings.Cut(s[from:], end)
	return len(s) - len(rest)
}

// lengthBefore returns the length of s up to the first of some characters.
func lengthBefore(s, characters string) int {
	n := strings.IndexAny(s, characters)
	if n < 0 {
		return len(s)
	}
	return n
}

// matchLength looks only at the start of s, so that its time does not depend on the rest.
func matchLength(re *regexp.Regexp, s string) int {
	return len(re.FindString(s[:min(len(s), 140)]))
}

func wordLength(s string) int {
	n := 0
	for n < len(s) && isWordByte(s[n]) {
		n++
	}
	return n
}

func closing(opening byte) byte {
	i := strings.IndexByte("([{<", opening)
	if i < 0 {
		return opening
	}
	return ")]}>"[i]
}

// byteAt returns 0 beyond the end.
func byteAt(s string, i int) byte {
	if i >= len(s) {
		return 0
	}
	return s[i]
}

const digits, whiteSpace = "0123456789", " \t\r\n"

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

func isWordByte(b byte) bool {
	return b == '_' || b >= utf8.RuneSelf || isDigit(b) || 'a' <= b|0x20 && b|0x20 <= 'z'
}
