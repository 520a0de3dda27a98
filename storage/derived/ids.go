package derived

import "strings"

// idText replaces an ID.
const idText = "{id}"

// uuid is the shape of a UUID; see hasShape.
const uuid = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"

// The classes of bytes. A word is a run of ASCII letters and digits.
const (
	digit = 1 << iota
	lower
	upper
	notHex
	vowel
	joiner // connects the words of a token such as a Nano ID

	letter = lower | upper
	alnum  = digit | letter
)

var classes = func() (c [256]uint8) {
	for class, bytes := range map[uint8]string{
		digit: "0123456789", lower: "abcdefghijklmnopqrstuvwxyz", upper: "ABCDEFGHIJKLMNOPQRSTUVWXYZ",
		notHex: "ghijklmnopqrstuvwxyzGHIJKLMNOPQRSTUVWXYZ", vowel: "aeiouyAEIOUY", joiner: "-_",
	} {
		for _, b := range []byte(bytes) {
			c[b] |= class
		}
	}
	return c
}()

func isAlnum(b byte) bool { return classes[b]&alnum != 0 }
func isDigit(b byte) bool { return classes[b]&digit != 0 }
func isHex(b byte) bool   { return isAlnum(b) && classes[b]&notHex == 0 }

func toLower(b byte) byte {
	if classes[b]&upper != 0 {
		return b + 'a' - 'A'
	}
	return b
}

// run returns the end of the run of bytes of some classes that begins at i, and all classes in it.
func run(s string, i int, of uint8) (end int, all uint8) {
	for ; i < len(s) && classes[s[i]]&of != 0; i++ {
		all |= classes[s[i]]
	}
	return i, all
}

// idStyle says which numbers in a text are IDs.
type idStyle uint8

const (
	allNumbers  idStyle = iota
	longNumbers         // the text is a route or an SQL identifier, in which 1 or 2 digits are constant
	noNumbers           // the text ends with the name of a language model, such as gpt-4o-2024-08-06
)

func styleOf(text string) idStyle {
	switch verb, model, _ := strings.Cut(text, " "); verb {
	case "chat", "text_completion", "embeddings", "generate_content":
		if isModel(model) {
			return noNumbers
		}
	}
	if isTemplate(text) {
		return longNumbers
	}
	return allNumbers
}

var modelFamilies = strings.Fields("gpt o1- o3- o4- claude gemini gemma llama mistral mixtral qwen deepseek phi- command grok titan nova- embed")

func isModel(s string) bool {
	s = strings.ToLower(s)
	for _, family := range modelFamilies {
		if strings.Contains(s, family) {
			return !strings.Contains(s, " ")
		}
	}
	return false
}

// appendWithoutIDs appends s[from:] with each ID replaced. IDs that only punctuation separates, as in
// 10.0.0.1:80 or 1,2,3, become one. It stops when out is too long for an operation.
func appendWithoutIDs(out []byte, s string, from int, style idStyle) []byte {
	copied := from // s[from:copied] has been handled
	lastID := -2   // the end of the previous ID
	tokenEnd := 0  // the end of the last token that was examined as a whole
	hasAt := strings.Contains(s[from:], "@") || strings.Contains(s[from:], "%40")
	for i := from; i < len(s) && len(out)+i-copied <= maxOperationBytes; {
		if !isAlnum(s[i]) {
			if s[i] == '%' && i+2 < len(s) && isHex(s[i+1]) && isHex(s[i+2]) {
				i += 2
			}
			i++
			continue
		}
		wordEnd, has := run(s, i, alnum)
		follows := lastID >= 0 && isListSeparator(s[lastID:i])
		start, end := i, 0
		if hasAt {
			end = emailEnd(s, i)
		}
		if end == 0 {
			start, end = structuredID(s, i, wordEnd, has, style)
		}
		if end == 0 && i >= tokenEnd && wordEnd < len(s) && classes[s[wordEnd]]&joiner != 0 && (has&alnum != lower || wordEnd-i < 3) {
			var all uint8
			if tokenEnd, all = run(s, i, alnum|joiner); all&letter == letter && isRandomToken(s[i:tokenEnd]) {
				end = tokenEnd
			}
		}
		if end == 0 {
			if at, ok := idInWord(s[i:wordEnd], has); ok && (has&letter != 0 && (at == 0 || style != noNumbers) || follows || !isConstant(s, i, wordEnd, style)) {
				start, end = i+at, wordEnd
			}
		}
		if end == 0 || has&letter == 0 && !follows && isPort(s[:i], s[i:wordEnd], s[wordEnd:]) {
			i = wordEnd
			continue
		}
		if !follows || start > i {
			out = append(append(out, s[copied:start]...), idText...)
		}
		i, copied, lastID = end, end, end
	}
	return append(out, s[copied:min(len(s), copied+maxOperationBytes+1)]...)
}

func isListSeparator(s string) bool {
	return len(s) == 1 && strings.IndexByte("-_.:,+", s[0]) >= 0 || s == ", " || s == "%2C" || s == "%3A"
}

// structuredID returns the bounds of a UUID, a time or a network address that begins in the word
// s[i:wordEnd]. end is 0 if there is none.
func structuredID(s string, i, wordEnd int, has uint8, style idStyle) (start, end int) {
	switch {
	case wordEnd == len(s):
	case classes[s[wordEnd]]&joiner != 0 && wordEnd-i >= 8 && hasShape(s[wordEnd-8:], uuid):
		return wordEnd - 8, wordEnd - 8 + len(uuid)
	case has&letter == 0 && style != noNumbers && hasShape(s[i:], "9999-99-99"):
		end = i + len("9999-99-99")
		if end < len(s) && (s[end] == 'T' || s[end] == ' ') && hasShape(s[end+1:], "99:99") {
			for end++; end < len(s) && (isDigit(s[end]) || strings.IndexByte(":.+-Z", s[end]) >= 0); {
				end++
			}
		}
		return i, end
	case s[wordEnd] == ':' && has&notHex == 0 && wordEnd-i <= 4: // an IPv6 or MAC address
		colons, digits := 0, false
		for end = i; end < len(s) && end-i < 40 && (isHex(s[end]) || s[end] == ':'); end++ {
			if digits = digits || isDigit(s[end]); s[end] == ':' {
				colons++
			}
		}
		if digits && (colons >= 5 || strings.Contains(s[i:end], "::")) && !splitsWord(s, end) {
			return i, end
		}
	}
	return i, 0
}

// hasShape reports whether s begins like a shape, in which 9 is a digit, x a hexadecimal digit, and - a
// hyphen or an underscore.
func hasShape(s, shape string) bool {
	if len(s) < len(shape) {
		return false
	}
	for i := range len(shape) {
		b := s[i]
		if want := shape[i]; b != want && (want != '9' || !isDigit(b)) && (want != 'x' || !isHex(b)) && (want != '-' || b != '_') {
			return false
		}
	}
	return true
}

// emailEnd returns the end of the e-mail address that begins at i, or 0.
func emailEnd(s string, i int) int {
	const maxLocal, maxDomain = 64, 255
	at := i
	for at < len(s) && at-i < maxLocal && (classes[s[at]]&(alnum|joiner) != 0 || s[at] == '.' || s[at] == '+' || s[at] == '\'') {
		at++
	}
	switch {
	case strings.HasPrefix(s[at:], "@"):
		at++
	case strings.HasPrefix(s[at:], "%40"):
		at += 3
	default:
		return 0
	}
	s = s[:min(len(s), at+maxDomain)]
	last := 0
	for labels := 1; ; labels++ {
		end, has := run(s, at, alnum|joiner)
		if labels > 1 && end-at >= 2 && has&(digit|joiner) == 0 {
			last = end
		}
		if end == at || end == len(s) || s[end] != '.' {
			return last
		}
		at = end + 1
	}
}

// standards are the words after which a number names a standard or a version, as in SHA-256, HTTP/2 and
// ed25519.
var standards = func() map[string]bool {
	m := map[string]bool{}
	for word := range strings.FieldsSeq("aes cp crc curve ed es fips gpt http https ieee iso oauth pkcs poly rfc rsa sha soap ssl tls utf v version win windows x") {
		m[word] = true
	}
	return m
}()

func isStandard(word string) bool {
	var folded [len("windows")]byte
	if len(word) > len(folded) {
		return false
	}
	for i := range len(word) {
		folded[i] = toLower(word[i])
	}
	return standards[string(folded[:len(word)])]
}

// isConstant reports whether the number s[i:end] is a version or the like, judging by what precedes it.
func isConstant(s string, i, end int, style idStyle) bool {
	digits := end - i
	if style == noNumbers || style == longNumbers && digits <= 2 {
		return true
	}
	if i == 0 || digits > 5 {
		return false
	}
	separator, from := s[i-1], i-1
	for from > 0 && isAlnum(s[from-1]) {
		from--
	}
	before := s[from : i-1]
	switch {
	case separator == '.' && before != "" && isDigit(s[i-2]): // v1.2: the word before was not an ID
		return digits <= 3
	case separator == '/' && digits == 1 && before == "api":
		return true
	case separator == '/' && digits == 1 && (i == 1 || s[i-2] == ' '): // /1/classes, /2.0/users
		return end < len(s) && (s[end] == '/' || s[end] == '.')
	case separator == '/' && digits > 1: // HTTP/2 is a standard, but /version/4711 is a path
		return false
	}
	return isStandard(before) && (len(before) > 2 || separator == '.')
}

// idInWord returns the offset from which a word is an ID. has is the classes of its bytes.
func idInWord(word string, has uint8) (from int, ok bool) {
	if has&letter == 0 {
		return 0, true
	}
	if len(word) < 5 {
		return 0, false
	}
	if has&digit == 0 {
		return 0, has&notHex == 0 && len(word) >= 12 || has&letter == letter && len(word) >= 12 && isRandom(word)
	}
	letters, _ := run(word, 0, letter)
	numberEnd, _ := run(word, letters, digit)
	if word[0] == '0' && toLower(word[1]) == 'x' {
		_, rest := run(word, 2, alnum)
		return 0, rest&notHex == 0
	}
	isHash := has&notHex == 0 && has&letter != letter
	switch {
	case isHash && (len(word) >= 8 || len(word) >= 6 && numberEnd < len(word)):
		return 0, true
	case numberEnd == len(word): // order12345, but not sha256
		if len(word) >= 12 && isRandom(word) {
			return 0, true
		}
		return letters, numberEnd-letters >= 4 && !isStandard(lastPiece(word[:letters]))
	case numberEnd >= 5 && letters == 0, len(word) == 26 && isDigit(word[0]) && has&letter != letter: // 20260115T1030Z, a ULID
		return 0, true
	}
	return 0, len(word) >= 8 && isRandom(word)
}
