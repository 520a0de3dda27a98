package derived

import (
	"bytes"
	"regexp"
	"strings"
)

// WithoutIDs replaces the IDs in a text, such as a path or a key, as it would in a span name.
func (r *Rules) WithoutIDs(text string) string {
	w := rewriter{patterns: r.orDefaults().patterns}
	return string(w.rewrite(text))
}

// Statement returns an SQL statement of any length without comments and repeated white space, and with ?
// for each literal and parameter. A list after IN or ARRAY becomes one ?, and only the first row after
// VALUES remains. system is the span's db.system.name, in lower case.
//
// It shares its tokens with the rules for span names, but is not bound by them: operations are stored, and
// statements are not.
func Statement(s, system string) string {
	w := statementWriter{hashComments: system == "mysql" || system == "mariadb", nestedComments: system == "postgresql" || strings.HasSuffix(system, "sql_server") || system == "mssql"}
	for i := 0; i < len(s); {
		i = w.token(s, i)
	}
	if w.rows.end > 0 && len(w.open) > w.rows.depth { // the statement was cut within a later row
		w.out = w.out[:w.rows.end]
	}
	return string(bytes.TrimRight(w.out, " ;"))
}

type statementWriter struct {
	hashComments, nestedComments bool

	out      []byte
	lastWord string // the previous token, if it is a word
	open     []bracket
	rows     struct {
		active bool // the previous word at this depth is VALUES
		depth  int
		end    int // of the first row, in out
	}
}

type bracket struct {
	at     int // in out
	isList bool
}

var (
	// onlyValues matches the items of a list after its literals have been replaced.
	onlyValues = regexp.MustCompile(`^(?i:[?,() ]|::[\w\[\]]+|null|true|false)*$`)
	// namedParameter matches the placeholders of Python's drivers.
	namedParameter = regexp.MustCompile(`^%(s\b|\(\w{1,128}\)s)`)
	dollarQuote    = regexp.MustCompile(`^\$([A-Za-z_]\w{0,63})?\$`)
)

// token writes the token that begins at i, and returns its end.
func (w *statementWriter) token(s string, i int) int {
	if end := w.spaceEnd(s, i); end > i {
		if n := len(w.out); n > 0 && w.out[n-1] != ' ' && w.out[n-1] != '(' {
			w.out = append(w.out, ' ')
		}
		return end
	}
	previous, before := w.lastWord, lastSymbol(w.out)
	w.lastWord = ""
	inRow := w.rows.active && len(w.open) > w.rows.depth
	if inRow || strings.EqualFold(previous, "LIKE") {
		before = '=' // only a value can follow
	}
	if end := valueEnd(s, i, before); end > i {
		w.out = append(w.out, '?')
		return end
	}
	if end := identifierEnd(s, i); end > i {
		w.word(s[i:end], inRow, before == '=')
		return end
	}
	switch b := s[i]; b {
	case '"', '`':
		end := len(s)
		if n := strings.IndexByte(s[i+1:], b); n >= 0 {
			end = i + n + 2
		}
		w.name(s[i:end])
		return end
	case '(', '[':
		isList := strings.EqualFold(previous, "IN") || strings.EqualFold(previous, "ARRAY")
		if isList {
			if _, end := listEnd(s, i); end > 0 {
				w.out = append(w.out, b, '?', closing(b))
				return end
			}
		}
		w.open, w.out = append(w.open, bracket{len(w.out), isList}), append(w.out, b)
	case ')', ']':
		w.close(b)
	default:
		w.out = append(w.out, b)
	}
	return i + 1
}

func (w *statementWriter) word(word string, inRow, isOperand bool) {
	is := func(keyword string) bool { return strings.EqualFold(word, keyword) }
	if isOperand && (is("TRUE") || is("FALSE") || is("NULL")) || inRow && is("DEFAULT") {
		w.out = append(w.out, '?')
		return
	}
	w.name(word)
	if w.lastWord = word; !inRow {
		w.rows.active, w.rows.depth, w.rows.end = is("VALUES"), len(w.open), 0
	}
}

// name writes an identifier without its IDs, such as the number of a shard or a temporary table.
func (w *statementWriter) name(name string) {
	if len(name) > maxOperationBytes/2 || !strings.ContainsAny(name, "0123456789") {
		w.out = append(w.out, name...)
		return
	}
	var buffer [64]byte
	w.out = append(w.out, appendWithoutIDs(buffer[:0], name, 0, longNumbers)...)
}

func (w *statementWriter) close(b byte) {
	w.out = bytes.TrimRight(w.out, " ")
	if n := len(w.open) - 1; n >= 0 {
		if open := w.open[n]; open.isList && len(w.out) > open.at+1 && onlyValues.Match(w.out[open.at+1:]) {
			w.out = append(w.out[:open.at+1], '?')
		}
		w.open = w.open[:n]
	}
	switch w.out = append(w.out, b); {
	case !w.rows.active || len(w.open) > w.rows.depth:
	case len(w.open) < w.rows.depth:
		w.rows.active, w.rows.end = false, 0
	case w.rows.end == 0:
		w.rows.end = len(w.out)
	default:
		w.out = w.out[:w.rows.end]
	}
}

// valueEnd returns the end of the literal or parameter that begins at i, or i.
func valueEnd(s string, i int, before byte) int {
	switch s[i] {
	case '%':
		return i + len(namedParameter.FindString(s[i:min(len(s), i+140)]))
	case '$':
		if quote := dollarQuote.FindString(s[i:min(len(s), i+70)]); quote != "" && (i == 0 || !isAlnum(s[i-1])) {
			if n := strings.Index(s[i+len(quote):], quote); n >= 0 {
				return i + n + 2*len(quote)
			}
			return len(s)
		}
	case ':', '@':
		// Not a cast (::int) or a variable of the server (@@version).
		if i+1 < len(s) && isAlnum(s[i+1]) && i > 0 && strings.IndexByte(" (,=<>", s[i-1]) >= 0 {
			return identifierEnd(s, i+1)
		}
	case '\'': // also directly after a keyword, as in LIKE'a%'
		return stringEnd(s, i)
	}
	return max(literalEnd(s, i, before), parameterEnd(s, i))
}

// spaceEnd returns the end of the white space or the comment that begins at i, or i.
func (w *statementWriter) spaceEnd(s string, i int) int {
	switch rest := s[i:]; {
	case s[i] <= ' ':
		return i + 1
	case strings.HasPrefix(rest, "\uFEFF"):
		return i + len("\uFEFF")
	case strings.HasPrefix(rest, "--"), w.hashComments && s[i] == '#':
		if n := strings.IndexAny(rest, "\r\n"); n >= 0 {
			return i + n
		}
		return len(s)
	case strings.HasPrefix(rest, "/*"):
		for at, depth := i+2, 1; at+1 < len(s); at++ {
			if pair := s[at : at+2]; pair == "*/" {
				if at, depth = at+1, depth-1; depth == 0 {
					return at + 1
				}
			} else if pair == "/*" && w.nestedComments {
				at, depth = at+1, depth+1
			}
		}
		return len(s)
	}
	return i
}
