package derived

import (
	"bytes"
	"strings"
)

// sqlVerbs has the first word of each kind of statement, and a keyword that follows it.
var sqlVerbs = [...]struct{ verb, keyword string }{
	{"SELECT", "FROM"}, {"INSERT", "INTO"}, {"UPDATE", "SET"}, {"DELETE", "FROM"}, {"WITH", "SELECT"},
	{"MERGE", "INTO"}, {"REPLACE", "INTO"}, {"UPSERT", "INTO"}, {"CALL", ""}, {"EXEC", ""}, {"EXECUTE", ""},
}

// isSQL reports whether a text is an SQL statement. Instrumentations put a word or a comment before some,
// as in "query SELECT * FROM users".
func isSQL(s string) bool {
	const maxVerbEnd = 128
	for end := len("CALL"); end < min(len(s), maxVerbEnd); end++ {
		if s[end] > ' ' || !isAlnum(s[end-len("CALL")]) { // not the end of a word, or of one too short for a verb
			continue
		}
		start, has := end, uint8(0)
		for ; start > 0 && end-start <= len("EXECUTE") && isAlnum(s[start-1]); start-- {
			has |= classes[s[start-1]]
		}
		if has&digit != 0 {
			continue
		}
		for i := range sqlVerbs {
			switch v := &sqlVerbs[i]; {
			case end-start != len(v.verb) || toLower(s[start]) != toLower(v.verb[0]) || !strings.EqualFold(s[start:end], v.verb):
			case has&lower == 0 && start == 0 && (v.verb == "SELECT" || v.keyword == ""):
				return true
			case v.keyword != "" && hasWord(s[end:], v.keyword) && (has&lower == 0 || strings.ContainsAny(s, "=*(<>,")):
				return true // without a symbol, "delete item 7 from cart" is English
			}
		}
	}
	return false
}

// beforeSavepoint are the statements that end with the name of a savepoint, the longer ones first.
var beforeSavepoint = [...]string{
	"SAVEPOINT ", "RELEASE SAVEPOINT ", "ROLLBACK TO SAVEPOINT ", "ROLLBACK TO ", "SAVE TRANSACTION ", "ROLLBACK TRANSACTION ",
}

// savepointName returns the offset of the name in a statement about a savepoint, or 0. Programs number those
// names. In lower case and without a digit, the text may be English.
func savepointName(s string) int {
	if s == "" || toLower(s[0]) != 's' && toLower(s[0]) != 'r' {
		return 0
	}
	for _, start := range beforeSavepoint {
		if len(s) <= len(start) || !strings.EqualFold(s[:len(start)], start) {
			continue
		}
		name := s[len(start):]
		if strings.Contains(name, " ") || !strings.HasPrefix(s, start) && !strings.ContainsAny(name, "0123456789") {
			return 0
		}
		return len(start)
	}
	return 0
}

// hasWord reports whether a text has a word, in any case.
func hasWord(s, word string) bool {
	for i := 0; i < len(s); i++ {
		end, _ := run(s, i, alnum)
		if end-i == len(word) && strings.EqualFold(s[i:end], word) {
			return true
		}
		i = end
	}
	return false
}

// hasLiterals reports whether a statement has something that appendSQL replaces.
func (w *rewriter) hasLiterals(s string) bool {
	var buffer [256]byte
	return string(appendSQL(buffer[:0], s)) != s
}

// appendSQL appends a statement with ? for each literal. A list after IN or ARRAY becomes one ?, and of
// equal rows after VALUES one remains. It stops when out is too long for an operation.
func appendSQL(out []byte, s string) []byte {
	if at := savepointName(s); at > 0 {
		return append(append(out, s[:at]...), '?')
	}
	start, q := len(out), quoting{block: blockQuote(s)}
	out, hasLists := q.appendStatement(out, s, false)
	if hasLists && strings.ContainsAny(s, "$:@") { // the numbers of parameters depend on the lengths of lists
		out, _ = q.appendStatement(out[:start], s, true)
	}
	return out
}

func (q quoting) appendStatement(out []byte, s string, withoutParameters bool) (_ []byte, hasLists bool) {
	var row []byte // the first row after VALUES, in out
	rowStart, depth, afterValues := 0, 0, false
	for i := 0; i < len(s) && len(out) <= 4*maxOperationBytes; {
		if s[i] == ' ' {
			out, i = append(out, ' '), i+1
			continue
		}
		if end := q.literalEnd(s, i, lastSymbol(out)); end > i {
			out, i = append(out, '?'), end
			continue
		}
		if end := parameterEnd(s, i); end > i {
			if hasLists = hasLists || row != nil && depth > 0; withoutParameters {
				out = append(out, '?')
			} else {
				out = append(out, s[i:end]...)
			}
			i = end
			continue
		}
		if end := identifierEnd(s, i); end > i {
			word := s[i:end]
			if _, has := run(word, 0, alnum|joiner); has&digit != 0 {
				out = appendWithoutIDs(out, word, 0, longNumbers)
			} else {
				out = append(out, word...)
			}
			if i = end; strings.EqualFold(word, "IN") || strings.EqualFold(word, "ARRAY") {
				if open, end := q.listEnd(s, i); end > 0 {
					out, i, hasLists = append(append(out, s[i:open+1]...), '?', closing(s[open])), end, true
				}
			} else if depth == 0 {
				afterValues, row = strings.EqualFold(word, "VALUES"), nil
			}
			continue
		}
		out, i = append(out, s[i]), i+1
		switch {
		case !afterValues:
		case s[i-1] == '(':
			if depth++; depth == 1 {
				rowStart = len(out) - 1
			}
		case s[i-1] == ')' && depth > 0:
			if depth--; depth == 0 && bytes.Equal(row, out[rowStart:]) {
				out = bytes.TrimRight(out[:rowStart], ", \t\r\n")
			} else if depth == 0 {
				row = out[rowStart:]
			}
		}
	}
	return out, hasLists
}

func closing(open byte) byte {
	if open == '[' {
		return ']'
	}
	return ')'
}

// lastSymbol returns the last byte that is not white space, if it is near the end.
func lastSymbol(out []byte) byte {
	for i := len(out) - 1; i >= max(0, len(out)-8); i-- {
		if out[i] > ' ' {
			return out[i]
		}
	}
	return 0
}

func identifierEnd(s string, i int) int {
	for i < len(s) && (isAlnum(s[i]) || s[i] == '_') {
		i++
	}
	return i
}

// literalEnd returns the end of the string or number that begins at i, or i. before is the preceding symbol.
func (q quoting) literalEnd(s string, i int, before byte) int {
	isOperand := before == '=' || before == '<' || before == '>'
	switch b := s[i]; {
	case b == '\'' && (i == 0 || !isAlnum(s[i-1])):
		return stringEnd(s, i)
	case b == '"' && isOperand: // a string in MySQL, and a name in other databases if a dot follows
		if end := stringEnd(s, i); !strings.HasPrefix(s[end:], ".") {
			return end
		}
	case i+1 < len(s) && s[i+1] == '\'' && strings.IndexByte("benx", toLower(b)) >= 0: // N'text'
		return stringEnd(s, i+1)
	case b == '$':
		if quote := dollarQuote(s, i); quote != "" && quote != q.block {
			return endAfter(s, i+len(quote), quote)
		}
	case toLower(b) == 'q':
		return chosenQuoteEnd(s, i)
	case toLower(b) == 'n' && chosenQuoteEnd(s, i+1) > i+1:
		return chosenQuoteEnd(s, i+1)
	case i+8 < len(s) && s[i+8] == '-' && hasShape(s[i:], uuid): // Cassandra does not quote UUIDs
		return i + len(uuid)
	case isDigit(b), b == '-' && i+1 < len(s) && isDigit(s[i+1]) && (isOperand || before == '(' || before == ',' || before == '['):
		end := i + 1
		for end < len(s) && (isAlnum(s[end]) || s[end] == '.' || (s[end] == '-' || s[end] == '+') && toLower(s[end-1]) == 'e') {
			end++
		}
		return end
	}
	return i
}

// quoting says which strings a statement can have.
type quoting struct {
	block string // encloses code, not a string
}

// blockQuote returns the dollar quote around the code of PostgreSQL's DO, or "".
func blockQuote(s string) string {
	const verb = "DO "
	if len(s) <= len(verb) || !strings.EqualFold(s[:len(verb)], verb) {
		return ""
	}
	return dollarQuote(s, len(verb))
}

// dollarQuote returns the $$ or $tag$ that begins at i, or "". Names such as v$session have none.
func dollarQuote(s string, i int) string {
	if s[i] != '$' || i > 0 && (isAlnum(s[i-1]) || s[i-1] == '_' || s[i-1] == '$') {
		return ""
	}
	end := identifierEnd(s, i+1)
	if end == len(s) || s[end] != '$' || isDigit(s[i+1]) {
		return ""
	}
	return s[i : end+1]
}

// chosenQuoteEnd returns the end of Oracle's q'[text]' that begins at i, or i. Any character can be the delimiter.
func chosenQuoteEnd(s string, i int) int {
	if i+2 >= len(s) || toLower(s[i]) != 'q' || s[i+1] != '\'' {
		return i
	}
	delimiter := s[i+2]
	if at := strings.IndexByte("([{<", delimiter); at >= 0 {
		delimiter = ")]}>"[at]
	}
	return endAfter(s, i+3, string([]byte{delimiter, '\''}))
}

// endAfter returns the offset after the first closing quote from i on, or the end of a statement that was cut.
func endAfter(s string, i int, quote string) int {
	_, rest, _ := strings.Cut(s[i:], quote)
	return len(s) - len(rest)
}

// stringEnd returns the end of the string whose opening quote is at i. The statement may have been cut
// within it.
func stringEnd(s string, i int) int {
	quote := s[i]
	for i++; i < len(s); i++ {
		switch {
		case s[i] == '\\' && i+2 < len(s) && (s[i+1] != quote || strings.IndexByte(" ,);", s[i+2]) < 0):
			i++ // only some databases have escapes, so 'C:\' ends at its second quote
		case s[i] == quote && i+1 < len(s) && s[i+1] == quote:
			i++
		case s[i] == quote:
			return i + 1
		}
	}
	return len(s)
}

// parameterEnd returns the end of the numbered parameter, such as $1, :1 or @p1, that begins at i, or i.
func parameterEnd(s string, i int) int {
	if b := s[i]; b == '$' || b == ':' && (i == 0 || s[i-1] != ':') || b == '@' || b == '?' {
		if end := identifierEnd(s, i+1); isDigit(s[end-1]) {
			return end
		}
	}
	return i
}

// listEnd returns the offset of the opening bracket and the end of a list of literals and parameters that
// follows offset i. end is 0 if there is no such list. The statement may have been cut within it.
func (q quoting) listEnd(s string, i int) (open, end int) {
	open = len(s) - len(strings.TrimLeft(s[i:], " \t\r\n"))
	if open == len(s) || s[open] != '(' && s[open] != '[' {
		return 0, 0
	}
	depth := 0
	for i = open; i < len(s); {
		next := max(q.literalEnd(s, i, '='), parameterEnd(s, i))
		switch b := s[i]; {
		case next > i:
			i = next - 1
		case b == '(' || b == '[':
			depth++
		case b == ')' || b == ']':
			if depth--; depth == 0 {
				return open, i + 1
			}
		case strings.HasPrefix(s[i:], "%s"):
			i++
		case len(s) >= i+4 && strings.EqualFold(s[i:i+4], "NULL"):
			i += 3
		case b > ' ' && b != ',' && b != '?' && b != '.':
			return 0, 0
		}
		i++
	}
	return open, len(s)
}
