package statements

import "strings"

var (
	// beforeString are the tokens after which double quotes more likely enclose a string than a name.
	beforeString = setOf("= < > : ~ | LIKE ILIKE GLOB MATCH REGEXP THEN ELSE BETWEEN BETWEEN_AND IS ESCAPE DEFAULT SEPARATOR PASSWORD")
	// beforeColumns precede brackets that enclose no arguments.
	beforeColumns = setOf("KEY UNIQUE CHECK NOT OVER ON_CONFLICT")
)

// quotesTable reports whether a token in double quotes can only be a table, so that the statement's author
// writes names that way.
func (w *sqlWriter) quotesTable() bool {
	isOperand := w.last(1).key == "DISTINCT" || len(w.open) > 0 // IS DISTINCT FROM "a", TRIM("a" FROM "b")
	return beforeTable[w.last(0).key] && !isOperand && w.verb != "PREPARE" || strings.HasPrefix(w.rest, `."`)
}

// isLikelyString decides on a token in double quotes, for a language in which it may be a name or a string.
func (w *sqlWriter) isLikelyString(t token) bool {
	var within bracket
	if len(w.open) > 0 {
		within = w.open[len(w.open)-1]
	}
	previous := w.last(0)
	switch {
	case beforeString[previous.key] || within.hasValues || within.isCompared || w.last(1).key == "DISTINCT" && previous.key == "FROM":
		return true
	case w.doubleQuotes == likelyName || beforeTable[previous.key] && w.verb != "PREPARE" || previous.key == "AS":
		return false
	}
	text := strings.Trim(t.text, `"`)
	isPlainName := wordLength(text) == len(text) && !isDigit(byteAt(text, 0))
	next := strings.TrimLeft(w.rest, whiteSpace)
	isTested := previous.key == "WHEN" && strings.EqualFold(next[:wordLength(next)], "THEN")
	return !isPlainName || within.hasArguments || isTested || strings.HasPrefix(next, "||")
}

// atFunction reports whether the last token is the name of a function, given that a bracket follows.
func (w *sqlWriter) atFunction() bool {
	name, before := w.last(0), w.last(1)
	isTable := beforeTable[before.key] || before.key == "." || before.key == "REFERENCES" || w.verb == "CREATE"
	return name.kind == word && !isTable && !beforeOperand[name.key] && !beforeColumns[name.key] && !beforeTable[name.key] && !verbs[name.key]
}

// followQuoting applies SET QUOTED_IDENTIFIER to the rest of the text. Other options may stand before its value.
func (w *sqlWriter) followQuoting(t token) {
	switch {
	case t.key == "QUOTED_IDENTIFIER":
		w.setsQuoting = w.verb == "SET"
	case w.setsQuoting && (t.key == "ON" || t.key == "OFF"):
		changed := *w.language
		changed.doubleQuotes = aName
		if t.key == "OFF" {
			changed.doubleQuotes = aString
		}
		w.language, w.setsQuoting = &changed, false
	}
}
