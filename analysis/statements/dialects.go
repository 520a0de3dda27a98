package statements

import (
	"regexp"
	"strings"
)

// A dialect has tokens that standard SQL reads differently. Its first group matches them. Its other
// alternatives match the strings, names and comments within which those tokens have no meaning.
type dialect struct {
	// hints are texts of which a statement with such a token has at least one.
	hints   []string
	tokens  *regexp.Regexp
	rewrite func(token string) string
}

// Each of these also ends with the text, which may have been cut.
const (
	singleQuoted = `'(?:[^'\\]|\\.)*'?`
	doubleQuoted = `"(?:[^"\\]|\\.|"")*"?`
	backQuoted   = "`[^`]*`?"
	blockComment = `/\*.*?(?:\*/|$)`
	lineComment  = `--[^\n]*`

	alternativeQuoted = `\b[nN]?[qQ]'(?:\[.*?(?:\]'|$)|\{.*?(?:\}'|$)|\(.*?(?:\)'|$)|<.*?(?:>'|$)|[!#|~].*?(?:[!#|~]'|$))`
)

func tokens(special string, skipped ...string) *regexp.Regexp {
	return regexp.MustCompile("(?s)(" + special + ")|" + strings.Join(skipped, "|"))
}

func emptyString(string) string { return "''" }

var (
	// In MySQL, double quotes enclose a string.
	mysql = &dialect{[]string{`"`}, tokens(doubleQuoted, singleQuoted, backQuoted, blockComment, lineComment, `#[^\n]*`), emptyString}
	// ansiQuotes matches a statement for MySQL's mode ANSI_QUOTES, in which they enclose a name.
	ansiQuotes = regexp.MustCompile(`(?i)\b(?:FROM|JOIN|INTO|UPDATE)\s+"`)
	// Oracle's q'[it's]' needs no escapes.
	oracle = &dialect{[]string{"q'", "Q'"}, tokens(alternativeQuoted, `'[^']*'?`, `"[^"]*"?`, blockComment, lineComment), emptyString}
	// In Cypher, double quotes enclose a string, // begins a comment, and -- is short for the relationship -[]-.
	cypher = &dialect{[]string{`"`, "--", "//"}, tokens(doubleQuoted+`|--|//[^\n]*`, singleQuoted, backQuoted, blockComment), func(token string) string {
		switch token[0] {
		case '-':
			return "-[]-"
		case '/':
			return " "
		}
		return "''"
	}}

	dialects = map[string]*dialect{"mysql": mysql, "mariadb": mysql, "oracle": oracle, "oracle.db": oracle, "neo4j": cypher}
)

// standardSQL rewrites the tokens that are special to a database system, whose name is in lower case.
func standardSQL(query, system string) string {
	d, hinted := dialects[system], false
	if d == nil {
		return query
	}
	for _, hint := range d.hints {
		hinted = hinted || strings.Contains(query, hint)
	}
	if !hinted || d == mysql && ansiQuotes.MatchString(query) {
		return query
	}
	var out strings.Builder
	for {
		m := d.tokens.FindStringSubmatchIndex(query)
		if m == nil {
			return out.String() + query
		}
		if m[2] < 0 {
			out.WriteString(query[:m[1]])
		} else {
			out.WriteString(query[:m[0]] + d.rewrite(query[m[0]:m[1]]))
		}
		query = query[m[1]:]
	}
}
