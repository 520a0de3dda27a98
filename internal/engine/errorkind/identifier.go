package errorkind

import "strings"

// A word with digits may be an ID, such as k3jd8sla, or an identifier of the program, such as address_line2. The words of an
// identifier tell errors apart. Its digits do not, because worker1 and worker2 look no different from line1 and line2.

// withoutIDs returns an ASCII word for which isID holds, with a Gap for each part that varies.
func withoutIDs(word string) string {
	if !hasPlainPart(word) {
		return withoutNumber(word)
	}
	var parts []string
	for part := range strings.SplitSeq(word, "_") {
		if isID(part) || looksRandom(part) {
			part = withoutNumber(part)
		}
		if part != Gap || len(parts) == 0 || !strings.HasSuffix(parts[len(parts)-1], Gap) {
			parts = append(parts, part)
		}
	}
	return strings.Join(parts, "_")
}

// hasPlainPart reports whether the underscores of a word separate names. In base64 they are ordinary characters.
func hasPlainPart(word string) bool {
	const minPlain = 3
	if !strings.Contains(word, "_") {
		return false
	}
	for part := range strings.SplitSeq(word, "_") {
		if looksRandom(part) { // a prefix such as cus_ comes before the random text
			return false
		}
		if len(part) >= minPlain && !isID(part) && !isHex(part) {
			return true
		}
	}
	return false
}

func looksRandom(part string) bool {
	return !isOneCase(part) && !hasWord(part) && withoutNumber(part) == Gap
}

func isOneCase(s string) bool { return s == strings.ToLower(s) || s == strings.ToUpper(s) }

// withoutNumber replaces the number in a name such as line2 or md5Checksum by a Gap. It returns only a Gap for anything else.
func withoutNumber(name string) string {
	const digits = "0123456789"
	first := strings.IndexAny(name, digits)
	if first <= 0 {
		return Gap
	}
	before, after := name[:first], strings.TrimLeft(name[first:], digits)
	endsAsName := after == "" || isUpper(after[0]) && !hasDigit(after) && !isOneCase(name)
	if !endsAsName || isHex(name) || !hasWord(before) && !hasWord(after) {
		return Gap
	}
	return before + Gap + after
}

func isUpper(c byte) bool { return c >= 'A' && c <= 'Z' }

// hasWord reports whether a name is a word, or is in camel case and has one. Random text has too many capitals for that.
func hasWord(name string) bool {
	if isOneCase(name) {
		return readsAsWord(name)
	}
	found, capitals, start := false, 0, 0
	for i := range len(name) {
		if isUpper(name[i]) {
			found = found || readsAsWord(name[start:i])
			capitals++
			start = i
		}
	}
	return (found || readsAsWord(name[start:])) && 3*capitals <= len(name)
}

// followers has for each letter those that commonly follow it in English. Few random texts have only such pairs.
var followers = [26]string{
	"bcdgiklmnprstuvxy", "aeiloruy", "acehiklortu", "adeiorsu", "acdefgilmnpqrstvwxy", "aefilortu", "aehilnoru", "aeiotu", "abcdefglmnoprstvz",
	"eosu", "aeis", "adeilostuy", "abeimopu", "acdefgiknostuv", "abcdfgiklmnoprstuvw", "aehiloprtu", "u", "acdegiklmnorstuvy", "acehikopstuwy",
	"acehiorstuy", "abcdegilmnprst", "aeio", "aehino", "eipt", "elmnps", "aeio",
}

// readsAsWord reports whether a text has only letters, at least four, and is spelled like English.
func readsAsWord(s string) bool {
	const minWord = 4
	for i := 1; i < len(s); i++ {
		previous := s[i-1] | 0x20 - 'a'
		if int(previous) >= len(followers) || strings.IndexByte(followers[previous], s[i]|0x20) < 0 {
			return false
		}
	}
	return len(s) >= minWord
}
