package mask

import (
	"regexp"
	"strings"
)

var privateKey = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----(.*?)(?:-----END|”|$)`)

func privateKeys(text string) string {
	if !strings.Contains(text, "-----BEGIN") {
		return text
	}
	return hideGroup(privateKey, text)
}

var (
	scheme = regexp.MustCompile(`\b(?i:bearer|basic)(?: +|%20|\+)([\w.~+/=%-]+)`)
	// afterScheme matches the words that follow in a sentence or in a challenge.
	afterScheme = regexp.MustCompile(`^(?:(?i:token|auth|realm|error|scheme|header|credential|plan|tier|prefix)[a-z]*|[A-Z]?[a-z]{1,5})[.=]?$`)
)

// schemes hides the credentials after the name of a scheme of HTTP authentication.
func schemes(text string) string {
	lower := strings.ToLower(text)
	if !strings.Contains(lower, "bearer") && !strings.Contains(lower, "basic") {
		return text
	}
	return replaceGroup(scheme, text, func(before, word, _ string) string {
		isBasic := strings.EqualFold(before[max(len(before)-len("basic "), 0):], "basic ")
		if afterScheme.MatchString(word) || isBasic && proseWord.MatchString(word) { // base64 looks like no word
			return word
		}
		return hide(word)
	})
}

// minKeyBytes is the length of the shortest key that knownKey matches.
const minKeyBytes = 12

// knownKey matches JSON Web Tokens, the keys whose vendors give them a prefix, and the secret paths of chats.
var knownKey = regexp.MustCompile(`(eyJ[\w=-]{9,}(?:\.[\w=-]+)*)|` +
	`\b((?:[srp]k_(?:live|test)_|whsec_|gh[pousr]_|github_pat_|glpat-|gl(?:sa|c)_|xox[a-z]-|xapp-|shp(?:at|ss)_|dckr_pat_|hv[sb]\.|ya29\.|AIza|GOCSPX-)[\w-]{8,}|` +
	`(?:sk-|hf_|npm_|pypi-|key-)(?:[a-z]+\d*-)?\w{16,}[\w-]*|sk-[\w-]{32,}|SG\.[\w-]{16,}\.[\w-]+|A[KS]IA[A-Z0-9]{12,})|` +
	`(\d{6,}(?::|%3A)[\w-]{30,})|/bot(\d+:[\w-]+)|` +
	`(?:hooks\.slack\.com/\w+|/api/webhooks|/webhookb2)/([\w@/-]+)|/services/(T[A-Z0-9]+/B[A-Z0-9]+/\w+)`)

func knownKeys(text string) string {
	if len(text) < minKeyBytes {
		return text
	}
	return hideGroup(knownKey, text)
}

// minTokenBytes is the length from which a random word is taken for a token. The parts of a pod's name are shorter.
const minTokenBytes = 20

// Hexadecimal words of these lengths stay, unless they are segments of a path. A commit is often a version.
const (
	traceIDDigits = 32
	commitDigits  = 40
)

var (
	// longRun may be one token in base64, or a path. joinedWords may be one in its form for URLs.
	longRun     = regexp.MustCompile(`([A-Za-z0-9+/_-]{20,}=*)`)
	joinedWords = regexp.MustCompile(`([A-Za-z0-9+_-]{20,}=*)`)
	longWord    = regexp.MustCompile(`([A-Za-z0-9]{20,})`)
	hexadecimal = regexp.MustCompile(`^(?:0x)?(?:[0-9a-f]+|[0-9A-F]+)$`)
	// syllables matches the parts of a name that may be words.
	syllables  = regexp.MustCompile(`[A-Z][a-z]{2,}|[a-z]{4,}`)
	consonants = regexp.MustCompile(`(?i)^[^aeiouy]+$|[^aeiouy]{5}|q[^ul]|[jx][^aeiouptc]`)
)

// randomTokens hides long words that no person has made up.
func randomTokens(text string) string {
	if len(text) < minTokenBytes {
		return text
	}
	return replaceGroup(longRun, text, func(before, run, after string) string {
		if strings.HasSuffix(before, "Kafka: ") { // Spring names a broker by the ID of its cluster
			return run
		}
		if run[0] != '/' && !strings.ContainsAny(run, "_-") && lastByte(before) != '.' && isRandomInBothCases(run) {
			return Hidden
		}
		context := before[max(len(before)-len("sha256:"), 0):]
		isHost := byteAt(after, 0) == '.' && isLetter(byteAt(after, 1)) && !strings.Contains(strings.TrimLeft(run, "/"), "/") && !isOneSlash(run)
		run = replaceGroup(joinedWords, run, func(_, words, _ string) string {
			if isRandomInBothCases(words) {
				return Hidden
			}
			return words
		})
		return replaceGroup(longWord, run, func(inRun, word, _ string) string {
			if isHost || !isRandomWord(context+inRun[max(len(inRun)-len("/traces/"), 0):], word) {
				return word
			}
			return Hidden
		})
	})
}

// isOneSlash reports whether a run begins a path, and not the host of a URL.
func isOneSlash(run string) bool { return run[0] == '/' && run[1] != '/' }

func isRandomInBothCases(word string) bool {
	changes := 0
	for i := 1; i < len(word); i++ {
		if isLetter(word[i-1]) && isLetter(word[i]) && isUpper(word[i-1]) != isUpper(word[i]) {
			changes++
		}
	}
	if 3*changes >= len(word) { // a name would have many short words
		return spokenShare(word) < 0.66
	}
	return changes >= 3 && count(word, isUpper) >= len(word)/8 && spokenShare(word) < 0.5
}

// isRandomWord judges a run of letters and digits after some text.
func isRandomWord(before, word string) bool {
	digits := count(word, isDigit)
	switch {
	case digits == len(word) || digits == 0:
		return false
	case !hexadecimal.MatchString(word):
		if count(word, isLower) == 0 {
			word = strings.ToLower(word)
		}
		return spokenShare(word) < 0.5 || numbersIn(word) >= 4
	case strings.HasSuffix(before, "sha256:"), strings.HasSuffix(before, "/trace/"), strings.HasSuffix(before, "/traces/"):
		return false
	}
	return lastByte(before) == '/' || len(word) > traceIDDigits && len(word) != commitDigits
}

// numbersIn counts the runs of digits.
func numbersIn(word string) int {
	return len(strings.FieldsFunc(word, func(r rune) bool { return r < '0' || r > '9' }))
}

// spokenShare returns how much of a word can be pronounced.
func spokenShare(word string) float64 {
	spoken := 0
	for _, s := range syllables.FindAllString(word, -1) {
		if !consonants.MatchString(s) {
			spoken += len(s)
		}
	}
	return float64(spoken) / float64(count(word, isLetter)+count(word, isDigit))
}
