package statements

import (
	"slices"
	"strings"
)

type token struct {
	text string
	// key is a symbol, or a word in upper case that may be a keyword. Otherwise it is empty.
	key    string
	kind   tokenKind
	spaced bool // white space precedes it
}

var (
	// phrases become one token.
	phrases = setOf(`ORDER_BY GROUP_BY UNION_ALL UNION_SELECT UNION_ALL_SELECT ON_CONFLICT ON_DUPLICATE ROLLBACK_TO CURRENT_OF
		IDENTIFIED_BY BEGIN_TRAN BEGIN_TRANSACTION BEGIN_BATCH UNLOGGED_BATCH COUNTER_BATCH APPLY_BATCH`)
	// verbs say what the following tokens are about, as does the first word of a statement.
	verbs = setOf("SELECT INSERT UPDATE DELETE MERGE WITH AS FOR SET EXEC EXECUTE CALL CREATE DROP BEGIN")
	// beforeOperand are the keywords after which a minus is a sign, and a bracket does not hold arguments.
	beforeOperand = setOf(`SELECT UNION_SELECT UNION_ALL_SELECT WHERE HAVING ON AND OR CASE WHEN THEN ELSE BETWEEN BETWEEN_AND LIKE ILIKE
		DISTINCT FROM LIMIT OFFSET TOP RETURN BY ORDER_BY INTERVAL DEFAULT TO TIMESTAMP TTL`)
	constants  = setOf("NULL TRUE FALSE DEFAULT NAN INFINITY")
	beforeList = setOf("IN ARRAY FIELD")
	beforeRow  = setOf("VALUES VALUE")

	beforeCondition = setOf("WHERE HAVING ON WHEN AND OR (")
	comparisons     = setOf("= < > LIKE ILIKE IN IS BETWEEN")
	connectives     = setOf("AND OR , SELECT")
)

// maxCopies limits the time for a statement with deeply nested brackets. Each level copies its text, and
// the outer levels stay as they are once the statement has been copied this often.
const maxCopies = 32

// sqlWriter normalises a statement one token at a time. A closing bracket makes one token of all that it
// encloses, so no rule needs to know about nesting.
type sqlWriter struct {
	*language
	tokens []token
	open   []bracket
	rest   string // the text after the current token
	budget int    // the bytes that may still be copied

	verb        string
	inBetween   bool // BETWEEN awaits its AND
	isANSI      bool // a table is in double quotes, so the statement must be read again with likelyName
	awaitsRows  bool // the statement is COPY … FROM STDIN
	setsQuoting bool // SET QUOTED_IDENTIFIER awaits its ON or OFF
	// statementAt says which argument from here on is a statement. It is 1 for the current one, and 0 for none.
	statementAt int
}

type bracket struct {
	at                        int // in tokens
	isList, isRow, isLaterRow bool
	hasValues                 bool // it is a list or a row, or within one
	// hasArguments is set within the call of a function, and isCompared if a value is likely in place of that call.
	hasArguments, isCompared bool
}

// sql returns a statement without comments and repeated white space, with ? for each literal and parameter,
// and with each repeated part once. It also reads the languages that resemble SQL, such as Cypher.
func (l *language) sql(s string) string {
	s = strings.TrimRight(s, ".…") // marks a text that was cut
	w := sqlWriter{language: l, rest: s, budget: maxCopies * len(s), tokens: make([]token, 0, min(len(s)/2, 256))}
	before, spaced := byte(' '), false
	for w.rest != "" && !w.isANSI && !w.isAtData() {
		kind, n := w.scan(w.rest, before)
		if l.has(slashPatterns) && w.rest[0] == '/' && kind == symbol && w.last(0).key == "~" {
			kind, n = literal, quotedLength(w.rest, '/', always)
		}
		t := token{text: w.rest[:n], kind: kind, spaced: spaced}
		before, spaced, w.rest = w.rest[n-1], kind == space, w.rest[n:]
		if kind != space {
			w.add(t)
		}
		if w.awaitsRows {
			w.skipRows()
		}
	}
	if w.isANSI {
		ansi := *l
		ansi.doubleQuotes = likelyName
		return ansi.sql(s)
	}
	w.rest = ""
	for len(w.open) > 0 {
		w.close(true)
	}
	for w.last(0).key == ";" || w.last(0).key == "," {
		w.pop()
	}
	return join(withoutRepeats(withoutCasts(w.tokens, false), true))
}

func (w *sqlWriter) isAtData() bool {
	return w.has(inlineData) && w.verb == "INSERT" && len(w.open) == 0 && w.last(1).key == "FORMAT"
}

// copyOptions may begin a line of COPY after STDIN.
var copyOptions = setOf("WITH WHERE BINARY CSV DELIMITER NULL HEADER QUOTE ESCAPE FORCE ENCODING")

// skipRows drops the rows that follow a COPY, if that ends here. They have no quotes, and end with the line \.
func (w *sqlWriter) skipRows() {
	if w.last(0).key != ";" {
		if len(w.open) > 0 || byteAt(w.rest, 0) != '\n' {
			return
		}
		next := strings.TrimLeft(head(w.rest), whiteSpace)
		if strings.IndexByte("(;", byteAt(next, 0)) >= 0 || copyOptions[strings.ToUpper(next[:wordLength(next)])] {
			return
		}
	}
	w.awaitsRows = false
	sameLine := strings.TrimLeft(w.rest, " ")
	first := strings.ToUpper(sameLine[:wordLength(sameLine)])
	if verbs[first] || sessionVerbs[first] || beforeTable[first] { // a statement follows, so the rows were sent apart
		return
	}
	w.rest = w.rest[lengthThrough(w.rest, 0, "\n\\."):]
}

// last returns the nth token from the end. Before the first token, it returns an empty symbol.
func (w *sqlWriter) last(n int) token {
	if n >= len(w.tokens) {
		return token{}
	}
	return w.tokens[len(w.tokens)-1-n]
}

func (w *sqlWriter) pop() token {
	t := w.last(0)
	w.tokens = w.tokens[:len(w.tokens)-1]
	return t
}

func (w *sqlWriter) add(t token) {
	previous := w.last(0)
	if t.kind == symbol || t.kind == word && previous.key != "." {
		t.key = strings.ToUpper(t.text)
	}
	mayChange := w.doubleQuotes == nameOrString || w.doubleQuotes == aString && w.has(ansiMode)
	switch {
	case mayChange && t.text[0] == '"' && w.quotesTable():
		w.isANSI = true
	case w.isDropped(t):
	case t.kind == literal && w.expectsStatement(t):
		w.addStatement(t)
	case t.kind == literal:
		w.addLiteral(t)
	case t.kind == word && phrases[previous.key+" "+t.key]:
		w.pop()
		previous.text, previous.key = previous.text+" "+t.text, previous.key+" "+t.key
		w.addKeyed(previous)
	case t.kind != symbol && w.isValue(t):
		w.addValue(t.spaced)
	case t.key == "ROW" && (beforeRow[previous.key] || previous.key == "," && w.last(1).kind == row): // VALUES ROW(1), ROW(2)
	case t.key == "(" || t.key == "[" || t.key == "{":
		w.addOpening(t)
	case len(w.open) > 0 && (t.key == ")" || t.key == "]" || t.key == "}"):
		w.close(false)
	case hasDigit(t.text):
		isTable := beforeTable[previous.key] || strings.HasPrefix(w.rest, ".")
		t.text = withoutGeneratedParts(t.text, isTable, previous.key == "#")
		w.addKeyed(t)
	default:
		w.addKeyed(t)
	}
}

// addKeyed adds a token that may change the meaning of the following ones.
func (w *sqlWriter) addKeyed(t token) {
	if len(w.tokens) == 0 || w.last(0).key == ";" || verbs[t.key] {
		w.verb = t.key
	}
	w.countArguments(t)
	w.followQuoting(t)
	switch {
	case t.key == "BETWEEN":
		w.inBetween = true
	case t.key == "AND" && w.inBetween:
		w.inBetween, t.key = false, "BETWEEN AND"
	case t.key == "STDIN" && w.verb == "COPY":
		w.awaitsRows = true
	case t.key == "SELECT" && len(w.open) > 0:
		b := &w.open[len(w.open)-1]
		b.isList, b.hasValues, b.hasArguments, b.isCompared = false, false, false, false
	}
	w.tokens = append(w.tokens, t)
}

// addLiteral keeps what only looks like a literal.
func (w *sqlWriter) addLiteral(t token) {
	previous, inDoubleQuotes := w.last(0), t.text[0] == '"'
	switch {
	case inDoubleQuotes && w.has(properties) && previous.key == "[" && !previous.spaced && w.last(1).kind != symbol && !beforeList[w.last(1).key]:
		t.kind = quotedName
	case len(t.text) <= 2 && isDigit(t.text[0]) && w.expectsOrdinal():
		t.kind = ordinal
	default:
		w.addValue(t.spaced)
		return
	}
	w.tokens = append(w.tokens, t)
}

func (w *sqlWriter) expectsOrdinal() bool {
	key, item := w.last(0).key, w.last(1)
	isItem := key == "ORDER BY" || key == "GROUP BY" || key == "," && (item.kind == ordinal || item.key == "ASC" || item.key == "DESC")
	next := byteAt(strings.TrimLeft(w.rest, whiteSpace), 0)
	return isItem && strings.IndexByte("+-*/=<>", next) < 0
}

// isValue reports whether a word or a quoted name stands for a value.
func (w *sqlWriter) isValue(t token) bool {
	previous := w.last(0)
	switch {
	case strings.HasPrefix(w.rest, ".") || previous.key == ".":
		return false
	case isSessionName(t, previous, w.verb):
		return true
	case t.text[0] == '"' && w.doubleQuotes >= nameOrString:
		return w.isLikelyString(t)
	}
	return constants[t.key] && expectsOperand(previous)
}

func expectsOperand(previous token) bool {
	return previous.kind == symbol || beforeOperand[previous.key]
}

// addValue adds a ?, which also replaces a sign before it.
func (w *sqlWriter) addValue(spaced bool) {
	sign, previous := w.last(0), w.last(1)
	// In offset - 1, the keyword is a column.
	if (sign.key == "-" || sign.key == "+") && expectsOperand(previous) && (previous.kind == symbol || sign.spaced && !spaced) {
		spaced = w.pop().spaced
	}
	w.tokens = append(w.tokens, token{text: "?", kind: literal, spaced: spaced})
}

func (w *sqlWriter) addOpening(t token) {
	previous := w.last(0)
	b := bracket{at: len(w.tokens), isList: t.key != "(" || beforeList[previous.key], isRow: beforeRow[previous.key]}
	b.isLaterRow = t.key == "(" && (previous.kind == row || previous.key == "," && w.last(1).kind == row)
	var outer bracket
	if len(w.open) > 0 {
		outer = w.open[len(w.open)-1]
	}
	b.hasValues = b.isList || b.isRow || outer.hasValues
	if w.doubleQuotes >= nameOrString {
		isCall := w.atFunction()
		b.hasArguments = isCall || outer.hasArguments
		b.isCompared = isCall && beforeString[w.last(1).key] || beforeString[previous.key] || outer.isCompared
	}
	w.open = append(w.open, b)
	w.tokens = append(w.tokens, t)
}

// close ends the innermost bracket. cut is set if the text has ended within it.
func (w *sqlWriter) close(cut bool) {
	b := w.open[len(w.open)-1]
	w.open = w.open[:len(w.open)-1]
	opening, inner := w.tokens[b.at], w.tokens[b.at+1:]
	end := string(rune(closing(opening.text[0])))
	if w.budget < 0 {
		w.tokens = append(w.tokens, token{text: end, kind: enclosed})
		return
	}
	w.tokens = w.tokens[:b.at]
	if b.isLaterRow {
		if w.last(0).key == "," {
			w.pop()
		}
		return
	}
	for _, t := range inner {
		w.budget -= len(t.text)
	}
	inner = b.reduce(inner, cut)
	if opening.key == "(" && w.needsNoBrackets(inner) {
		if inner[0].kind == literal && len(inner) == 1 {
			w.addValue(opening.spaced)
			return
		}
		inner[0].spaced = opening.spaced || w.last(0).kind == word
		w.tokens = append(w.tokens, inner...)
		return
	}
	whole := token{text: opening.text + join(inner) + end, kind: enclosed, spaced: opening.spaced}
	if b.isRow {
		whole.kind = row
	} else if onlyValues(inner) {
		whole.kind = tuple
	}
	w.tokens = append(w.tokens, whole)
}

// needsNoBrackets reports whether some tokens mean the same without the brackets around them. Drivers add
// those to a negative number, and ORMs to a condition as soon as it is repeated.
func (w *sqlWriter) needsNoBrackets(inner []token) bool {
	if len(inner) == 1 {
		return expectsOperand(w.last(0)) && (inner[0].kind == literal || inner[0].text[0] == '(')
	}
	has := func(s set) bool { return slices.ContainsFunc(inner, func(t token) bool { return s[t.key] }) }
	next := strings.TrimLeft(w.rest, whiteSpace)
	// Without a space after the bracket, its last token would run into the next word.
	isBeforeClause := len(next) < len(w.rest) && wordLength(next) > 0 && !comparisons[strings.ToUpper(next[:wordLength(next)])]
	ends := isBeforeClause || next == "" || next[0] == ')' || next[0] == ';'
	return ends && beforeCondition[w.last(0).key] && has(comparisons) && !has(connectives)
}

func join(tokens []token) string {
	var b strings.Builder
	for i, t := range tokens {
		if t.spaced && i > 0 {
			b.WriteByte(' ')
		}
		b.WriteString(t.text)
	}
	return b.String()
}
