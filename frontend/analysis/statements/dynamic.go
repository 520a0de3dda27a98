package statements

import "strings"

// A string may hold a statement that the server is asked to run. That statement is shown in brackets, because it
// is what tells such calls apart.

// isDropped reports whether a token belongs to the arguments after such a statement. Their number depends on the
// size of a batch.
func (w *sqlWriter) isDropped(t token) bool {
	isArgument := t.kind == literal || t.key == "," || t.key == "=" || t.key == "-" || t.key == "OUTPUT" || constants[t.key]
	return w.last(0).kind == dynamic && isArgument
}

// expectsStatement reports whether a string would be run.
func (w *sqlWriter) expectsStatement(t token) bool {
	if w.verb == "DO" {
		return t.text[0] == '$' && w.isBlockInSQL()
	}
	previous, before := w.last(0), w.last(1)
	if previous.key == "=" && before.kind == literal { // @stmt =
		previous = w.last(2)
	}
	switch previous.key {
	case ",":
		return w.statementAt == 1
	case "IMMEDIATE":
		return before.key == "EXECUTE"
	case "FROM":
		return w.verb == "PREPARE"
	case "(":
		return before.key == "EXEC" || before.key == "EXECUTE"
	}
	return strings.EqualFold(strings.Trim(previous.text, "[]"), "sp_executesql")
}

// statementArguments says which argument of some procedures of SQL Server is a statement. Drivers call them.
var statementArguments = map[string]int{"sp_prepexec": 3, "sp_prepare": 3, "sp_cursorprepare": 3, "sp_cursorprepexec": 4, "sp_cursoropen": 2}

// countArguments keeps statementAt up to date.
func (w *sqlWriter) countArguments(t token) {
	name := strings.Trim(t.text, "[]")
	switch {
	case t.key == ",":
		w.statementAt = max(0, w.statementAt-1)
	case t.key == ";" || verbs[t.key]:
		w.statementAt = 0
	case len(name) > len("sp_") && strings.EqualFold(name[:len("sp_")], "sp_"):
		w.statementAt = statementArguments[strings.ToLower(name)]
	}
}

// isBlockInSQL reports whether the string of a DO is in PL/pgSQL. Other languages have other quotes.
func (w *sqlWriter) isBlockInSQL() bool {
	if w.last(1).key == "LANGUAGE" {
		return w.last(0).key == "PLPGSQL"
	}
	after := strings.Fields(strings.ToUpper(head(w.rest)))
	isOther := len(after) > 1 && after[0] == "LANGUAGE" && strings.Trim(after[1], `'";`) != "PLPGSQL"
	return w.last(0).key == "DO" && !isOther
}

// statementIn returns the normalised statement in a string, or "" if it is not certain where its values are.
func (l *language) statementIn(quoted string) string {
	if l.isInString {
		return ""
	}
	inner := *l
	inner.isInString = true
	return inner.sql(l.unquoted(quoted))
}

// unquoted returns the text of a string, or "" if that is not certain.
func (l *language) unquoted(quoted string) string {
	if n := matchLength(dollarQuote, quoted); n > 0 {
		return strings.TrimSuffix(quoted[n:], quoted[:n])
	}
	quoted = strings.TrimLeft(quoted, "Nn")
	quote := byteAt(quoted, 0)
	if quote != '\'' && quote != '"' || l.backslash != never && strings.Contains(quoted, `\`) {
		return ""
	}
	text := strings.TrimSuffix(quoted[1:], quoted[:1])
	if byteAt(text, 0) == quote { // triple quotes
		return ""
	}
	return strings.ReplaceAll(text, quoted[:1]+quoted[:1], quoted[:1])
}

// addStatement adds the statement in a string, or else a value.
func (w *sqlWriter) addStatement(t token) {
	text := w.statementIn(t.text)
	if text == "" {
		w.addValue(t.spaced)
		return
	}
	w.statementAt = 0
	if w.last(0).key != "(" {
		text = "(" + text + ")"
	}
	w.tokens = append(w.tokens, token{text: text, kind: dynamic, spaced: t.spaced})
}
