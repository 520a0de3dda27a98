package mask

import (
	"regexp"
	"slices"
	"strings"
)

// secrecy is what a name says about its value.
type secrecy int

const (
	public secrecy = iota
	// likely is for a name that is also a word of sentences, as in "invalid token: expired".
	likely
	certain
	// header is for a value that has several words.
	header
)

// endings has the secrecy of the names that end in some letters, whatever their case and separators. The first applies.
var endings = []struct {
	secrecy
	list []string
}{
	{header, strings.Fields("authorization cookie cookies")},
	{certain, strings.Fields(`password passwd pwd passphrase passcode apikey accesskey secretkey privatekey signingkey encryptionkey licensekey
		subscriptionkey authkey accountkey appkey applicationkey clientkey masterkey sessionkey functionskey clientsecret apitoken accesstoken
		refreshtoken authtoken sessionid sessid cvv cvc iban cardnumber creditcard firstname lastname fullname surname givenname familyname
		birthdate dateofbirth birthday`)},
	{likely, strings.Fields("token secret credential credentials signature jwt csrf xsrf email mail phone mobile msisdn")},
}

// shortNames are likely secret as the last word of a name. They are also the endings of other words.
var shortNames = strings.Fields("pass pw pin otp totp sig auth session sid tel cell fax ssn dob")

// fillers may follow the word that decides, as in phone_number.
var fillers = strings.Fields("number num no nr address addr value hash header string str raw plain b base e")

// wordsOf returns the words of a name in lower case. Digits separate them too.
func wordsOf(name string) (words []string) {
	for name != "" {
		n := lengthOf(name, isUpper)
		if n > 1 && isLower(byteAt(name, n)) { // APIKey
			n--
		} else {
			n += lengthOf(name[n:], isLower)
		}
		if n > 0 {
			words = append(words, strings.ToLower(name[:n]))
		}
		name = name[max(n, 1):]
	}
	return words
}

func secrecyOf(words []string) secrecy {
	joined := strings.Join(words, "")
	for _, e := range endings {
		if slices.ContainsFunc(e.list, func(ending string) bool { return strings.HasSuffix(joined, ending) }) {
			return e.secrecy
		}
	}
	switch last := len(words) - 1; {
	case last < 0:
	case slices.Contains(shortNames, words[last]), strings.HasSuffix(joined, "phonenumber"), strings.HasSuffix(joined, "emailaddress"):
		return likely
	case slices.Contains(fillers, words[last]):
		return secrecyOf(words[:last])
	}
	return public
}

// maxNameBytes is how much of the end of a name is read.
const maxNameBytes = 100

// The patterns for attributes match their words, with a space before each.
var (
	queryAttribute     = regexp.MustCompile(`(?: (?:url|uri|http|request|req) (?:query|fragment|search)| query ?string| qs)$`)
	statementAttribute = regexp.MustCompile(` (?:statement|sql|cql|query|query text|db command|redis command|graphql document)$`)
	// contentAttribute matches those that hold what a person has entered, under any name.
	contentAttribute = regexp.MustCompile(` (?:cookies?|passwords?|secrets?|credentials?|param(?:eter)?s?|variables|bindings?|(?:url|http|request) query|form)\b|` +
		` (?:body|payload|prompt|completion|content|messages|(?:in|out)put value|args|arguments|street|(?:billing|shipping|home|postal) address|` +
		`(?:user|enduser|customer|person|contact|recipient) (?:display |nick ?)?name|emails|phones|recipients)$`)
	// aboutValue matches those that describe a value without holding it.
	aboutValue = regexp.MustCompile(` (?:count|size|length|bytes|type|kind|version|enabled|method|provider|usage)\b`)
)

// Value is Text for the value of an attribute or a label. Its name can hide the whole value.
func Value(name, value string) string {
	words := wordsOf(name[max(len(name)-maxNameBytes, 0):])
	spaced := " " + strings.Join(words, " ")
	switch {
	case placeholder.MatchString(value):
		return value
	case queryAttribute.MatchString(spaced):
		return Text(parameters(strings.TrimPrefix(value, "?")))
	case secrecyOf(words) != public, contentAttribute.MatchString(spaced) && !aboutValue.MatchString(spaced):
		return Hidden
	case statementAttribute.MatchString(spaced):
		return statement(value)
	}
	return Text(value)
}

var (
	// separator matches what stands between a name and its value, also in JSON that is quoted.
	separator = regexp.MustCompile(`^(?:(?: provided)?\\?["']?\]? ?(?:=>|:=|[:=]) *|>| (?:is |was )?)`)
	// nextItem does so in a list of arguments, and in a pair of a header and its value.
	nextItem  = regexp.MustCompile(`^["'], ?b?`)
	bareValue = regexp.MustCompile(`^(?:\[[^\]”]*\]?|\{[^}”]*\}?|[+(]?\d[\d ()./-]*\d\b(?:[\s,;]|$)|[^\s&”]+)`)
	// headerValue ends with its line, or with the quotes or brackets around its header.
	headerValue = regexp.MustCompile(`^(?:="[^"\n”]*"?|[^\n”'"\]}])+`)
	// nextSetting ends a value in a list without spaces, and in XML.
	nextSetting = regexp.MustCompile(`[,;]["']?[A-Za-z][\w -]*["']?[:=]|</`)
	// keyValue matches what follows the word "key", which is a secret only if it looks random.
	keyValue = regexp.MustCompile(`^(?:=|:? )[A-Za-z0-9]{12,64}\b`)
	// figure matches one with its unit, which follows the name of a service such as email or authorization.
	figure = regexp.MustCompile(`^(?:(?:about |under |over )?\d[\d.,]{0,20} (?:%|→|[nµm]?s\b|min|h\b|hours|calls)|none →)`)
	// reason matches the words of an error, as in "check authorization: connection refused".
	reason = regexp.MustCompile(`^[a-z]{2,14}(?: [a-z]{1,14}){1,9}(?:[:”\n]|$)`)
	// proseWord matches a word of a sentence, a port, a status code and a URL.
	proseWord = regexp.MustCompile(`^(?:[A-Z]?[a-z]{1,14}(?:[A-Z][a-z]{2,})*|[A-Z]{1,5}|\d{1,5}(?:/.*)?|\w+://.*)[[:punct:]]*\s?$`)
)

func isNameByte(b byte) bool { return isWordByte(b) || b == '-' || b == '.' }

// namedValues hides the values after the names of secrets, as in password=a, "token": "a" and Cookie: a.
func namedValues(text string) string {
	var out strings.Builder
	previous := ""
	for text != "" {
		n := max(lengthOf(text, isNameByte), 1)
		name := text[max(n-maxNameBytes, 0):n]
		out.WriteString(text[:n])
		text = text[n:]
		if !isWordByte(lastByte(name)) {
			continue
		}
		if strings.EqualFold(name, "key") { // API key
			name = previous + " " + name
		}
		previous = name[strings.IndexByte(name, ' ')+1:]
		if strings.IndexByte(` :=>"'\]`, byteAt(text, 0)) < 0 {
			continue
		}
		s := secrecyOf(wordsOf(name))
		if s == public && strings.EqualFold(previous, "key") && numbersIn(keyValue.FindString(text)) >= 2 {
			s = likely
		}
		if s != public {
			shown, read := valueAfter(s, name, text)
			out.WriteString(shown)
			text = text[read:]
		}
	}
	return out.String()
}

// valueAfter returns what replaces the first bytes of the text after the name of a secret.
func valueAfter(s secrecy, name, text string) (shown string, read int) {
	isFlag := strings.HasPrefix(name, "--")
	between := separator.FindString(text)
	if between == "" && strings.Contains(name, "-") { // unlike the items of a list of fields
		between = nextItem.FindString(text)
	}
	rest := text[len(between):]
	if between == "" || between == ": " && (figure.MatchString(rest) || s == header && isReason(rest)) {
		return "", 0
	}
	if beginsWithQuote(rest) {
		opening, content, _ := quoted(rest)
		if placeholder.MatchString(content) {
			return "", 0
		}
		return between + opening + Hidden, len(between) + len(opening) + len(content)
	}
	isAssigned := isFlag || strings.ContainsAny(between, ":=>")
	if s == header && isAssigned && !strings.HasPrefix(rest, Hidden) && !strings.HasPrefix(rest, "[") {
		value := headerValue.FindString(rest)
		return between + strings.TrimSuffix(hide(value), `"`), len(between) + len(value)
	}
	value := firstValue(rest)
	isInSentence := s == likely && !isFlag && !strings.Contains(between, "=") && proseWord.MatchString(value)
	if isInSentence || !isAssigned && !looksLikeValue(value) || placeholder.MatchString(value) {
		return "", 0
	}
	if strings.HasPrefix(value, "[") || strings.HasPrefix(value, "{") {
		return between + Hidden, len(between) + len(value)
	}
	value = strings.TrimSpace(value)
	return between + hide(value), len(between) + len(value)
}

func isReason(text string) bool {
	return reason.MatchString(text) && !strings.HasPrefix(text, "token ")
}

// firstValue returns the value without quotes at the beginning of a text. It reads a bounded part of one that stays.
func firstValue(text string) string {
	const window = 256
	value := bareValue.FindString(text[:min(len(text), window)])
	if at := nextSetting.FindStringIndex(value); at != nil && !strings.ContainsAny(value[:1], "[{") {
		return value[:at[0]]
	}
	if len(value) == window && !proseWord.MatchString(value) && looksLikeValue(value) {
		return bareValue.FindString(text)
	}
	return value
}

// looksLikeValue reports whether the word after "token" or "phone" in a sentence is one, and not a time, a host or a route.
func looksLikeValue(word string) bool {
	word = strings.TrimRight(word, punctuation+" ")
	digits := count(word, isDigit)
	return len(word) >= 7 && digits > 0 && !strings.ContainsAny(word, ":/.=(") && (digits >= 7 || !isDigit(word[0]) || strings.ToLower(word) != word || len(word) >= 10)
}
