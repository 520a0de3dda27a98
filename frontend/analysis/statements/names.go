package statements

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/storage/derived"
)

var (
	// beforeAnyName precede a name that says nothing about the statement, or a password without quotes.
	beforeAnyName = setOf("SAVEPOINT ROLLBACK_TO CURRENT_OF IDENTIFIED_BY")
	// sessionVerbs begin the statements that name a transaction, a cursor, a prepared statement or a channel.
	sessionVerbs = setOf(`BEGIN_TRAN BEGIN_TRANSACTION SAVE COMMIT ROLLBACK RELEASE DECLARE OPEN FETCH MOVE CLOSE PREPARE DEALLOCATE
		LISTEN UNLISTEN NOTIFY`)
	beforeTable = setOf("FROM JOIN INTO UPDATE TABLE EXISTS TRUNCATE COPY ANALYZE USING EXECUTE")

	temporary = regexp.MustCompile(`(?i)^\W?#|(?:\b|_)(?:te?mp(?:orary|_?table)?|staging|stmt)[^a-z]`)
	counter   = regexp.MustCompile(`(?i)(?:(_)[a-z]{0,4})?\d[a-z\d]*`)
	// mayHaveID does not match the short numbers that tell columns apart, as in address_2.
	mayHaveID = regexp.MustCompile(`(?i)\d{3}|\d[a-z]|[\da-f]{8}`)
	// period matches the time of a partition with a letter before each part, as in _y2026m01 or _2026q1.
	period   = regexp.MustCompile(`(?i)_[yp]?(?:19|20)\d\d(?:_?[qmwdh]\d{1,3})+`)
	longHash = regexp.MustCompile(`(?i)[\da-f]{16,}`)

	numberedTypes = setOf("INT UINT FLOAT DECIMAL VARCHAR NVARCHAR DATE DATETIME")
)

// maxNameBytes is more than databases allow, and less than the length at which WithoutIDs cuts a text.
const maxNameBytes = 256

// isSessionName reports whether a program has made up a name for use within its session.
func isSessionName(t, previous token, verb string) bool {
	return beforeAnyName[previous.key] && t.key != "SAVEPOINT" || sessionVerbs[verb] && hasDigit(t.text)
}

// withoutGeneratedParts replaces the IDs in a name, such as the date of a partition. In the name of a temporary
// table, each number is one.
func withoutGeneratedParts(name string, isTable, isTemporary bool) string {
	if len(name) > maxNameBytes {
		return name
	}
	isTemporary = isTemporary || isTable && temporary.MatchString(name)
	if mayHaveID.MatchString(name) {
		name = longHash.ReplaceAllString(name, "{id}") // first, because a hash can begin like a period
		name = period.ReplaceAllString(name, "_{id}")
		var builtIn *derived.Rules
		name = builtIn.WithoutIDs(name)
	}
	if isTemporary {
		name = counter.ReplaceAllString(name, "${1}{id}")
	}
	return name
}

// normalisedLanguage reads what sql has written, in any language.
var normalisedLanguage = &language{features: bracketNames | arrows}

// withoutAliasNumbers names each alias that has a number by the place of its declaration. Some ORMs count
// aliases across statements.
func withoutAliasNumbers(sql string) string {
	// words are in upper case and without quotes. Each has two before it.
	written, words := []token{{}, {}}, []string{"", ""}
	declaredAt := map[string]int{}
	for spaced := false; sql != ""; {
		kind, n := normalisedLanguage.scan(sql, ' ')
		if kind != space {
			i, w := len(words), strings.ToUpper(strings.Trim(sql[:n], "\"`[]"))
			if declaresAlias(words[i-2], words[i-1], w) && declaredAt[w] == 0 {
				declaredAt[w] = i
			}
			written, words = append(written, token{text: sql[:n], spaced: spaced}), append(words, w)
		}
		sql, spaced = sql[n:], kind == space
	}
	for i, w := range words {
		// Before its declaration, the same word is a column unless a dot follows.
		at, qualifies := declaredAt[w], i+1 < len(words) && words[i+1] == "."
		if at > 0 && (i >= at || qualifies) && words[i-1] != "." && !beforeTable[words[i-1]] {
			written[i].text = "\x00" + strconv.Itoa(at)
		}
	}
	return join(written)
}

// declaresAlias reports whether the last of three words is a new alias with a number.
func declaresAlias(first, second, name string) bool {
	if !hasDigit(name) || isDigit(name[0]) || numberedTypes[strings.TrimRight(name, digits)] {
		return false
	}
	followsName := (first == "FROM" || first == "JOIN" || first == ".") && isWordByte(byteAt(second, 0))
	return second == "AS" || second == ")" || followsName
}

func hasDigit(s string) bool {
	return strings.ContainsFunc(s, func(r rune) bool { return '0' <= r && r <= '9' })
}
