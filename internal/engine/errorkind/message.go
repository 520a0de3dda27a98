package errorkind

import (
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Gap is the placeholder for text that varies between occurrences or was truncated.
const Gap = "<*>"

// MaxText is how many bytes of a message or a name tell groups apart.
const MaxText = 240

// maxScanned is how many bytes of a message are looked at.
const maxScanned = 4096

// terms are words that contain digits but are not IDs. Each begins with a letter.
var terms = setOf("utf8 utf16 utf8mb4 http2 http3 h2 h2c ipv4 ipv6 tcp4 tcp6 s3 ec2 k8s base64 sha1 sha256 md5 x509 oauth2 " +
	"int8 int16 int32 int64 uint8 uint16 uint32 uint64 float32 float64 sqlite3 psycopg2 urllib3")

func setOf(words string) map[string]bool {
	set := map[string]bool{}
	for w := range strings.FieldsSeq(words) {
		set[w] = true
	}
	return set
}

// template returns the first line of a message, with a Gap for each number, ID and address and for the
// remaining text. Status codes are kept. The message always matches the template, with each Gap standing
// for any text or none.
func template(message string) string {
	text, _ := templateOf(message)
	return text
}

// isCut reports whether a line is too long for its template.
func isCut(line string) bool {
	_, read := templateOf(line)
	return read < len(line)
}

// templateOf returns the template of a message, and how many bytes of the message it covers.
func templateOf(message string) (string, int) {
	line := message[:min(len(message), maxScanned)]
	blank := len(line) - len(strings.TrimLeft(line, " \t\r\n"))
	if end := lineEnd(line[blank:]); end >= 0 {
		line = line[:blank+end]
	}
	out := make([]byte, 0, MaxText+len(Gap)) // on the stack
	gapEnd := -1                             // in out
	gap := func() {
		if gapEnd >= 0 && joins(out[gapEnd:]) {
			out = out[:gapEnd]
			return
		}
		if n := len(out); n > 0 && out[n-1] == '-' && (n == 1 || strings.IndexByte(" =:([", out[n-2]) >= 0) { // a sign
			out = out[:n-1]
		}
		out = append(out, Gap...)
		gapEnd = len(out)
	}
	add := func(text string) {
		for {
			kept, rest, hasGap := strings.Cut(text, Gap)
			if out = append(out, kept...); !hasGap {
				return
			}
			gap()
			text = rest
		}
	}
	at := 0
	for at < len(line) && len(out) < MaxText {
		if line[at] == ' ' {
			out = append(out, ' ')
			at++
			continue
		}
		suffix := gapEnd >= 0 && string(out[gapEnd:]) == "-"
		if n := proseLength(line[at:min(len(line), at+MaxText-len(out))]); n > 0 && !suffix {
			out = append(out, line[at:at+n]...)
			at += n
			continue
		}
		n, varies := nextToken(line[at:], suffix)
		token := line[at : at+n]
		switch {
		case !varies || isStatus(line[:at], token, line[at+n:]):
			out = append(out, token...)
		case suffix || n > maxWord || isDigit(token[0]) || wordLength(token) < n:
			gap()
		default:
			add(withoutIDs(token))
		}
		at += n
	}
	if at < len(message) {
		gap()
	}
	return string(out), at
}

// A word without digits is an ID only from these lengths on.
const (
	minHexID    = 6
	minRandomID = 12
)

// proseLength returns the length of the words at the start of s that evidently do not vary, each with a space after it.
// Most of a message is such words, and nextToken takes several times as long for them.
func proseLength(s string) (n int) {
	var highest byte // of the letters of the current word
	for i := range len(s) {
		letter := s[i] | 0x20
		switch {
		case letter-'a' <= 'z'-'a':
			highest = max(highest, letter)
		case s[i] != ' ', i-n >= minRandomID, highest <= 'f' && i-n >= minHexID:
			return n
		default:
			n = i + 1
			highest = 0
		}
	}
	return n
}

// lineEnd returns the index of the first carriage return or line feed, or -1. strings.IndexAny is several times slower.
func lineEnd(s string) int {
	end := strings.IndexByte(s, '\n')
	if end >= 0 {
		s = s[:end]
	}
	if earlier := strings.IndexByte(s, '\r'); earlier >= 0 {
		return earlier
	}
	return end
}

// joins reports whether two gaps separated by between should merge, as in an address, a time or a list.
func joins(between []byte) bool {
	if s := string(between); s == "\u00a0" || s == "\u202f" { // between thousands, in French and Russian
		return true
	}
	return len(between) <= 2 && strings.Trim(string(between), "-+.:/, ") == ""
}

// nextToken returns the length of the word or symbol at the start of s, and whether it varies between
// occurrences. suffix is true if s follows a Gap and a dash.
func nextToken(s string, suffix bool) (n int, varies bool) {
	n = wordLength(s)
	if n == 0 {
		r, size := utf8.DecodeRuneInString(s)
		return size, r == utf8.RuneError || unicode.IsControl(r) && r != '\t' || unicode.IsDigit(r)
	}
	if n < len(s) && (strings.IndexByte(".+-:@", s[n]) >= 0 || inWord[s[n]]) { // the word may be the start of something longer
		if isUUID(s) {
			return 36, true
		}
		if address := max(emailLength(s), ipv6Length(s)); address > 0 {
			return address, true
		}
	}
	word := s[:n]
	return n, n > maxWord || isID(word) || suffix && n == 5 && !strings.ContainsAny(word, "aeiouAEIOU") // the random suffix of a Kubernetes pod name
}

// maxWord is the length above which a word is treated as variable data.
const maxWord = 80

// inWord is a table because the CPU cannot predict whether a digit or a letter comes next in an ID.
var inWord = func() (is [256]bool) {
	for c := range is {
		is[c] = isDigit(byte(c)) || c|0x20 >= 'a' && c|0x20 <= 'z' || c == '_'
	}
	return is
}()

// wordLength returns the length of the word at the start of s. It counts only ASCII, so that in a script
// without spaces a number does not absorb the whole sentence.
func wordLength(s string) (n int) {
	for n < len(s) && inWord[s[n]] {
		n++
	}
	if n > 0 && isDigit(s[n-1]) && strings.HasPrefix(s[n:], "µs") {
		n += len("µs")
	}
	return n
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func isHex(s string) bool {
	for i := range len(s) {
		if !isDigit(s[i]) && (s[i]|0x20 < 'a' || s[i]|0x20 > 'f') {
			return false
		}
	}
	return true
}

func isUUID(s string) bool {
	return len(s) >= 36 && s[8] == '-' && s[13] == '-' && s[18] == '-' && s[23] == '-' && isHex(strings.ReplaceAll(s[:36], "-", ""))
}

// emailLength returns the length of the email address at the start of s, or 0.
func emailLength(s string) int {
	name := func(s string) int {
		n := 0
		for n < min(len(s), maxWord) {
			if w := wordLength(s[n:]); w > 0 {
				n += w
			} else if strings.IndexByte(".+-", s[n]) >= 0 && wordLength(s[n+1:]) > 0 {
				n++
			} else {
				break
			}
		}
		return n
	}
	at := name(s)
	if !strings.HasPrefix(s[at:], "@") {
		return 0
	}
	if host := s[at+1:][:name(s[at+1:])]; strings.Contains(host, ".") {
		return at + 1 + len(host)
	}
	return 0
}

// isID reports whether a word looks like an ID: it contains digits, or it is a hexadecimal or random
// string that happens to have none.
func isID(word string) bool {
	if hasDigit(word) {
		return isDigit(word[0]) || !terms[strings.ToLower(word)]
	}
	if len(word) < minHexID {
		return false
	}
	word = word[strings.LastIndexByte(word, '_')+1:] // cus_…, req_…
	upper := 0
	for i := range len(word) {
		if word[i] <= 'Z' {
			upper++
		}
	}
	return len(word) >= minHexID && isHex(word) || len(word) >= minRandomID && upper < len(word) && 5*upper >= 2*len(word)
}

// Clip returns a copy of s as valid UTF-8. If s is longer than most bytes, the rest is replaced by a Gap.
func Clip(s string, most int) string {
	if len(s) <= most {
		return strings.Clone(strings.ToValidUTF8(s, Gap))
	}
	return strings.TrimSuffix(strings.ToValidUTF8(s[:most], Gap), Gap) + Gap
}

// matches returns a TraceQL condition that compares a field with text, where each Gap matches anything.
func matches(field, text string) string {
	if !strings.Contains(text, Gap) {
		return field + " = " + strconv.Quote(text)
	}
	parts := strings.Split(text, Gap)
	for i, p := range parts {
		parts[i] = regexp.QuoteMeta(p)
	}
	return field + " =~ " + strconv.Quote(strings.Join(parts, ".*"))
}
