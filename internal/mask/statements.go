package mask

import (
	"regexp"
	"slices"
	"strings"
)

// databaseError matches the values that databases and their drivers quote in errors. Each alternative also takes a
// text that was cut.
var databaseError = regexp.MustCompile(`(?s)Key \([^=]{1,200}\)=\((.*?)(?:\) (?:already|is |conflicts)|\)?(?:”|$))|` +
	`Duplicate entry '(.*?)(?:' for key|'?(?:”|$))|` +
	`(?:Failing row contains|duplicate key value is) \((.*?)(?:\)\.(?:\s|$)|\)?\.?(?:”|$))|` +
	`dup key: \{(.*?)(?:\}|”|$)|` +
	`(?:invalid input \w+ for [\w .]{1,60}|out of range|malformed \w+ literal): \\?"(.*?)(?:\\?"(?:\W|$)|”|$)|` +
	`(?:(?:[Ii]ncorrect \w+|Truncated) value:|converting the \w+ value|to use near|syntax near) '(.*?)(?:' (?:for|at|to) |'\.?(?:\n|”|$)|”|$)|` +
	`at or near "('.*?)(?:"|”|$)|value "([^"]{1,200})" is out of range|` +
	`(?:\[parameters: |[Bb]indings?: |\nparams: |args beginning with: )(.*?)(?:\]?(?:\n|”|$))`)

// errorWords are in the texts that databaseError matches, which is slow.
var errorWords = []string{"Key (", "entry '", "row contains", "value", "dup key", "invalid input", "range", "literal", "near ", "param", "inding", "args "}

// filledStatement matches the end of one into which Laravel has put the values without quotes.
var filledStatement = regexp.MustCompile(`(?:\(|, )SQL: [^=”]*?(?:= |[<>] | like | in \(| values \()([^”]*?)\)*(?:”|$)`)

func databaseErrors(text string) string {
	if strings.Contains(text, "SQL: ") {
		text = hideGroup(filledStatement, text)
	}
	if !slices.ContainsFunc(errorWords, func(word string) bool { return strings.Contains(text, word) }) {
		return text
	}
	return hideGroup(databaseError, text)
}

const documentVerb = `(?:find|insert|update|delete|remove|replace|aggregate|count|distinct)`

// statementStart matches the beginning of a statement in SQL, Cypher or GraphQL, or of a query for documents.
var statementStart = regexp.MustCompile(`\b(?i:select\s|(?:insert|replace|upsert|merge)\s+(?:\w+\s+)?into\s|update\s+\S{1,100}\s+set\s|delete\s+from\s|` +
	`(?:create|alter)\s+(?:user|role|login)\s|where\s+\S{1,100}\s*(?:[=<>]|i?like\s|in\s*\()|values\s*\(|call\s+[\w.]{1,100}\()|\bEXEC(?:UTE)?\s|\b(?:MATCH|MERGE|CREATE)\s*\(|` +
	`\b(?:query|mutation)(?: \w+)?(?:\([^()]*\))? ?\{|` +
	`\b` + documentVerb + `\w{0,20}(?:\(| (?:[\w.]{1,100} )?)\[?\{|\{\s*\\?["']?(?:` + documentVerb + `\w{0,20}|filter|query|where|\$\w{1,20})\\?["']?\s*:|\{\s*data: \{`)

// statements replaces the literals of the statements in a text.
func statements(text string) string {
	if !strings.ContainsAny(text, `'"$=<>(:`) && count(text, isDigit) == 0 {
		return text
	}
	var out strings.Builder
	for {
		at := statementStart.FindStringIndex(text)
		if at == nil {
			return out.String() + text
		}
		out.WriteString(text[:at[0]])
		r := literals{rest: text[at[0]:], out: &out}
		r.replace()
		text = r.rest
	}
}

var sqlVerb = regexp.MustCompile(`^(?i:\s*(?:/\*|--|[({\[]|(?:with|select|insert|update|delete|create|alter|drop|truncate|begin|commit|rollback|start|savepoint|release|show|explain|call|exec)\b))`)

// statement is Text for what is known to be a statement. Of one in an unknown language only the first word stays.
func statement(text string) string {
	if sqlVerb.MatchString(text) || statementStart.MatchString(text) {
		var out strings.Builder
		for r := (literals{rest: text, out: &out, isWhole: true}); r.rest != ""; {
			r.replace()
		}
		return Text(out.String())
	}
	verb, rest, _ := strings.Cut(strings.TrimSpace(text), " ")
	switch {
	case rest == "" && count(verb, isDigit) == 0 && lengthOf(verb, isNameByte) == len(verb):
		return Text(verb)
	case commandName.MatchString(strings.ToUpper(verb)):
		return Text(verb + " " + arguments(strings.ToUpper(verb), rest))
	}
	return Hidden
}

// literals reads a statement without knowing its language or its end, because it is often a part of a message.
type literals struct {
	rest string
	out  *strings.Builder
	// isWhole is set if no sentence surrounds the statement, so that every number is a literal.
	isWhole bool

	previous string // the last word in upper case, or the last symbol
	lastKey  string // of a document
	// depth counts the open brackets, and braces those of documents.
	depth, braces int
	isInList      bool
}

var (
	beforeValue = strings.Fields("= < > LIKE ILIKE THEN ELSE BETWEEN PASSWORD")
	// namesCollection has the keys of a command whose values are names.
	namesCollection = strings.Fields("find insert update delete aggregate count distinct findAndModify collection from $db")
	dollarQuote     = regexp.MustCompile(`^\$[A-Za-z]{0,20}\$`)
)

// replace copies at least one byte, up to a bracket or a quote that ends what surrounds the statement.
func (r *literals) replace() {
	for r.rest != "" {
		first := r.rest[0]
		switch {
		case strings.HasPrefix(r.rest, closingQuote), strings.HasPrefix(r.rest, "“"), first == ')' && r.depth == 0:
			r.copy(1)
			return
		case strings.HasPrefix(r.rest, Hidden):
			r.copy(len(Hidden))
		case beginsWithQuote(r.rest):
			r.text()
		case first == '$' && dollarQuote.MatchString(r.rest):
			tag := dollarQuote.FindString(r.rest)
			_, after, _ := strings.Cut(r.rest[len(tag):], tag)
			r.drop(len(r.rest) - len(after))
		case isDigit(first) && r.isAtNumber():
			r.drop(len(strings.TrimRight(r.rest[:lengthOf(r.rest, isNameByte)], ".")))
		case isWordByte(first) || first == '$':
			r.word()
		default:
			r.symbol(first)
		}
	}
}

func (r *literals) copy(n int) {
	r.out.WriteString(r.rest[:n])
	r.rest = r.rest[n:]
}

func (r *literals) drop(n int) {
	r.out.WriteString("?")
	r.rest = r.rest[n:]
	r.previous = "?"
}

func (r *literals) isAtValue() bool {
	isListed := r.isInList && r.depth > 0
	return isListed || r.braces > 0 || slices.Contains(beforeValue, r.previous)
}

func (r *literals) isAtNumber() bool {
	isArgument := r.depth > 0 && (r.previous == "(" || r.previous == ",")
	isClause := r.previous == "LIMIT" || r.previous == "SELECT" || r.previous == "BY" || r.previous == ":" && r.braces == 0
	return !isClause && (r.isWhole || isArgument || r.isAtValue() || r.previous == "AND")
}

// text reads what is in quotes. Double quotes may also enclose a name.
func (r *literals) text() {
	opening, content, closing := quoted(r.rest)
	n := len(opening) + len(content) + len(closing)
	after := strings.TrimLeft(r.rest[n:], " ")
	if closing == "" && opening != "'" && !r.isAtValue() && !r.isWhole { // it ends a quotation of the statement
		r.copy(len(opening))
		return
	}
	isKey := r.braces > 0 && strings.HasPrefix(after, ":")
	isName := opening != "'" && closing != "" && (!r.isAtValue() || byteAt(after, 0) == '.' && beginsWithQuote(after[1:]))
	isCollection := r.braces > 0 && r.depth <= 2 && r.previous == ":" && slices.Contains(namesCollection, r.lastKey)
	if isKey {
		r.lastKey = content
	}
	if isKey || isName || isCollection || placeholder.MatchString(content) {
		r.copy(n)
		r.previous = opening
		return
	}
	r.drop(n)
}

func (r *literals) word() {
	n := 1 + lengthOf(r.rest[1:], isWordByte)
	r.lastKey = r.rest[:n]
	r.previous = strings.ToUpper(r.lastKey)
	switch r.previous {
	case "VALUES", "IN", "CALL":
		r.isInList = true
	case "SELECT", "WHERE", "ON", "RETURNING", "AND", "OR":
		r.isInList = false
	}
	hasApostrophe := byteAt(r.rest, n) == '\'' && n > 2 && !slices.Contains(beforeValue, r.previous) && r.rest[0] != '_' // unlike N'a' and _utf8'a'
	if hasApostrophe && !r.isWhole {
		n++
	}
	r.copy(n)
}

func (r *literals) symbol(b byte) {
	switch b {
	case '(', '[':
		r.depth++
	case '{':
		r.depth++
		r.braces++
	case ')', ']':
		r.depth = max(r.depth-1, 0)
	case '}':
		r.depth = max(r.depth-1, 0)
		r.braces = max(r.braces-1, 0)
	}
	if !strings.ContainsAny(r.rest[:1], " \t\r\n+-") {
		r.previous = r.rest[:1]
	}
	r.copy(1)
}

// commandNames has those of Redis that take a key, a value or a password.
const commandNames = `(?:[HM]?[GS]ET|HM[GS]ET|HGETALL|P?SETEX|[HM]?SETNX|GET(?:SET|DEL|EX)|APPEND|[LR]PUSHX?|[LR]POP|L(?:SET|REM|INSERT|RANGE)|[SZX]ADD|(?:PF|GEO)ADD|` +
	`[SZ]REM|SISMEMBER|SMEMBERS|ZSCORE|ZRANGE|H?DEL|H?EXISTS|P?EXPIRE|[HZ]?INCR(?:BY)?|DECR(?:BY)?|PUBLISH|JSON\.[GS]ET|EVAL(?:SHA)?|AUTH|HELLO)`

var (
	commandName = regexp.MustCompile(`^` + commandNames + `$`)
	// command matches one at the beginning of a text, of a quotation or of a clause. In lower case it needs a key with a colon.
	command = regexp.MustCompile(`(?:^|[“"'(\[\n]|[:;] |(?i:command|redis|executing) )(` + commandNames + ` [^\n;”)]+|` + strings.ToLower(commandNames) + ` [\w-]+:[^\s/][^\n;”)]*)`)
	// notAKey matches what follows the name of a command in a sentence, and the target of an HTTP request.
	notAKey = regexp.MustCompile(`^(?:(?:failed|error|command|request|call|operation|timed|timeout|on|to|for|from|in|is|was|with|returned)\b|\w+://|[\w.-]+:\d+(?:/|$| )|[/<(])`)
)

// commands hides the values in the commands of key-value stores.
func commands(text string) string {
	if !strings.Contains(text, " ") {
		return text
	}
	return replaceGroup(command, text, func(_, found, _ string) string {
		verb, rest, _ := strings.Cut(found, " ")
		key, _, _ := strings.Cut(rest, " ")
		mayBeRequest := strings.EqualFold(verb, "GET") && (!strings.Contains(key, ":") || strings.Contains(key, "/") || notAKey.MatchString(rest))
		listsCommands := commandName.MatchString(key) // as the name of a pipeline does
		if mayBeRequest || listsCommands || notAKey.MatchString(rest) && !strings.Contains(key, ":") {
			return found
		}
		return verb + " " + arguments(strings.ToUpper(verb), rest)
	})
}

// arguments keeps the prefix of a command's key, or all of a key whose IDs have been replaced.
func arguments(verb, all string) string {
	key, values, _ := strings.Cut(all, " ")
	if verb == "AUTH" || verb == "EVAL" {
		return hide(all)
	}
	if prefix, name, ok := strings.Cut(key, ":"); ok && !strings.ContainsAny(name, "{*?") {
		key = prefix + ":" + hide(name)
	}
	isError := verb == "GET" || strings.HasSuffix(key, ":") // as in "del cart:7: i/o timeout"
	if strings.Trim(values, "? ") != "" && !isError {
		values = hide(values)
	}
	return strings.TrimSuffix(key+" "+values, " ")
}
