// Package mask removes secrets and personal data from the text that Clew sends out unasked.
//
// It goes by the form of a text, and by the name that stands before a value. Hosts, routes, status codes, versions,
// times, network addresses, the names of pods, trace IDs and the types of errors stay.
//
// Mask a text before it is cut or quoted, which can hide its form. Masking it again changes nothing, and the time is
// linear in its length.
package mask

import (
	"regexp"
	"strings"

	"github.com/clewtrace/clew/internal/shorten"
)

// Hidden stands for what was removed. The literals of a statement become ? instead.
const Hidden = "<hidden>"

// closingQuote ends a text that one of Clew's sentences quotes. No value reaches beyond it.
const closingQuote = "”"

// steps are in an order in which none destroys the form that a later one needs.
var steps = []func(string) string{
	privateKeys, logins, rejectedInputs, passwordOptions, databaseErrors, statements, commands, queries, encodedQueries,
	namedValues, schemes, mailAddresses, knownKeys, phoneNumbers, randomTokens,
}

// Text returns a text without credentials, tokens, mail addresses, phone numbers, the values of query strings and the
// literals of statements.
func Text(text string) string {
	for _, step := range steps {
		text = step(text)
	}
	return text
}

// Shortened is Text for a result of at most limit bytes and an ellipsis. It reads only the beginning of a long text.
func Shortened(text string, limit int) string {
	const margin = 4 << 10
	if len(text) > limit+margin {
		text = AfterCut(text[:limit+margin])
	}
	text = Text(text)
	if len(strings.TrimSuffix(text, ellipsis)) > limit {
		return shorten.Bytes(text, limit)
	}
	return text
}

const ellipsis = "…"

// AfterCut prepares a text for Text that was cut before it could be masked. It replaces the last word by an ellipsis,
// because half an address or a key has no form to go by.
func AfterCut(text string) string {
	end := strings.LastIndexAny(text, " \t\n,\"")
	return strings.TrimRight(text[:end+1], "0123456789+-() ") + ellipsis
}

// placeholder matches what has replaced a value, here or in an instrumentation, and the punctuation after it.
var placeholder = regexp.MustCompile(`^(?:<hidden>|\{\w+\}|\$\d+|\?|\*+|\[?REDACTED\]?|null|nil|None|undefined|true|false|<[a-z]*…)?[` + regexp.QuoteMeta(punctuation) + `]*$`)

// punctuation may follow a value without being a part of it.
const punctuation = `.,:;)]}>'"\…` + "`"

// hide returns what replaces a value that has no quotes. The punctuation at its end stays.
func hide(value string) string {
	if placeholder.MatchString(value) {
		return value
	}
	value = strings.ReplaceAll(value, Hidden, "x") // its bracket is no punctuation
	return Hidden + value[len(strings.TrimRight(value, punctuation)):]
}

// replaceGroup replaces the first group that has taken part in each match. replace also gets the text around the group.
func replaceGroup(re *regexp.Regexp, text string, replace func(before, group, after string) string) string {
	var out strings.Builder
	copied := 0
	for _, at := range re.FindAllStringSubmatchIndex(text, -1) {
		at = at[2:]
		for at[0] < 0 {
			at = at[2:]
		}
		out.WriteString(text[copied:at[0]])
		out.WriteString(replace(text[:at[0]], text[at[0]:at[1]], text[at[1]:]))
		copied = at[1]
	}
	if copied == 0 {
		return text
	}
	return out.String() + text[copied:]
}

// hideGroup hides the first group that has taken part in each match.
func hideGroup(re *regexp.Regexp, text string) string {
	return replaceGroup(re, text, func(_, group, _ string) string {
		if placeholder.MatchString(group) {
			return group
		}
		return Hidden
	})
}

// quoted splits a text that begins with a quote, which a backslash may precede. The closing quote of a cut text is empty.
func quoted(text string) (opening, content, closing string) {
	opening = text[:strings.IndexAny(text, `'"`)+1]
	for i := len(opening); i < len(text); i++ {
		switch rest := text[i:]; {
		case strings.HasPrefix(rest, closingQuote):
			return opening, text[len(opening):i], ""
		case strings.HasPrefix(rest, "''") && opening == "'": // SQL's escape
			i++
		case strings.HasPrefix(rest, opening) && !isWordByte(byteAt(rest, len(opening))): // unlike that of 'O'Brien'
			return opening, text[len(opening):i], opening
		case rest[0] == '\\':
			i++
		}
	}
	return opening, text[len(opening):], ""
}

func beginsWithQuote(text string) bool {
	first := byteAt(strings.TrimPrefix(text, `\`), 0)
	return first == '"' || first == '\''
}

// byteAt returns 0 outside the text.
func byteAt(text string, i int) byte {
	if i < 0 || i >= len(text) {
		return 0
	}
	return text[i]
}

func lastByte(text string) byte { return byteAt(text, len(text)-1) }

func isDigit(b byte) bool    { return b >= '0' && b <= '9' }
func isLower(b byte) bool    { return b >= 'a' && b <= 'z' }
func isUpper(b byte) bool    { return b >= 'A' && b <= 'Z' }
func isLetter(b byte) bool   { return isLower(b) || isUpper(b) }
func isWordByte(b byte) bool { return isLetter(b) || isDigit(b) || b == '_' }

// lengthOf returns how many bytes at the beginning of a text are of a class.
func lengthOf(text string, is func(byte) bool) (n int) {
	for n < len(text) && is(text[n]) {
		n++
	}
	return n
}

func count(text string, is func(byte) bool) (n int) {
	for i := range len(text) {
		if is(text[i]) {
			n++
		}
	}
	return n
}
