package errorkind

import (
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A number in a message is an ID unless the words around it say that it is a status code.
var (
	// statusWords announce a status code, whatever follows it.
	statusWords = setOf("status statuscode status_code httpstatus http_status httpcode http_code httpstatuscode http_status_code " +
		"responsecode response_code grpc grpc_status grpc_code grpccode http https httperror " +
		"statut estado stato статус статусом состояния")
	// statusSuffixes announce a status code in scripts that have no spaces between words.
	statusSuffixes = []string{"状态码", "状态", "狀態碼", "ステータス", "ステータスコード", "ステータス コード", "상태 코드"}
	// outcomeWords often come before a status code, but also before a count: "returned 500 rows".
	outcomeWords = setOf("error err errorcode error_code failed failure occurred got received returned returns responded replied answered response with")
	// codeQualifiers make "code" a status code, which a postal or a coupon code is not.
	codeQualifiers = setOf("status http grpc rpc response error return result exit with unexpected bad")
	// afterStatus may follow a status code. Any other word may be what the number counts.
	afterStatus = setOf("from for on in at when while during and but after with instead status error response page client server desc message body")
	// idWords come before an ID, even one that a reason phrase follows: "User 404 Not Found".
	idWords = setOf("id user order item product customer account record row key page document entity")

	request     = regexp.MustCompile(`\b(GET|HEAD|POST|PUT|PATCH|DELETE) \S+ (-> |=> |- )?$`)
	httpVersion = regexp.MustCompile(`(?i)\bhttp/\d(\.\d)?"? $`)
	// gluedStatus matches a status code within a word, such as HTTP_404.
	gluedStatus = regexp.MustCompile(`(?i)^\w*(http|status)_?[1-5]\d\d$`)
	grpcName    = regexp.MustCompile(`^ [A-Z_]{7,}:`) // as in "14 UNAVAILABLE: no connection"
)

const (
	lastGRPCCode = 16
	// punctuation may stand between a status code and the word that announces it.
	punctuation = " \t\u00a0:：=\"'\\([<"
)

// isStatus reports whether a word of a message is an HTTP or gRPC status code, given the text
// before and after it.
func isStatus(before, word, after string) bool {
	if len(word) > 3 {
		return isDigit(word[len(word)-1]) && !isDigit(word[0]) && strings.IndexByte("psPS_", word[len(word)-4]) >= 0 && gluedStatus.MatchString(word)
	}
	n, err := strconv.Atoi(word)
	if err != nil || len(after) > 1 && strings.IndexByte(".:-/", after[0]) >= 0 && isDigit(after[1]) {
		return false // or part of an address, a time or a fraction
	}
	if n > lastGRPCCode && (n < 100 || n > 599) {
		return false
	}
	previous, rest := lastWord(before)
	if previous == "of" || previous == "is" || previous == "was" {
		if earlier, _ := lastWord(rest); earlier == "status" || earlier == "code" {
			previous, rest = lastWord(rest)
		}
	}
	atStart := previous == "" && strings.TrimSpace(rest) == ""
	switch {
	case announces(previous, rest), previous == "success" && strings.Contains(tail(rest, 32), "status code"): // .NET's "… does not indicate success: 404"
		return true
	case n <= lastGRPCCode:
		return grpcName.MatchString(after) || previous == "code" && !counts(after) && isQualified(rest)
	case hasReasonPhrase(n, after):
		return !idWords[previous] && !strings.HasSuffix(before, "#") && !strings.HasSuffix(before, "/")
	case strings.HasSuffix(before, " ") && httpVersion.MatchString(tail(before, 12)):
		return true
	case n < 400 || http.StatusText(n) == "" && n != 499 && (n < 520 || n > 530) || counts(after): // nginx and Cloudflare add codes
		return false
	}
	return atStart || outcomeWords[previous] || strings.HasSuffix(previous, "error") || strings.HasSuffix(previous, "exception") ||
		previous == "code" && isQualified(rest) || strings.HasSuffix(before, ": (") && strings.HasPrefix(after, ") ") ||
		request.MatchString(tail(before, MaxText))
}

// announces reports whether a word, with the text before it, says that a status code follows.
func announces(word, before string) bool {
	if word == "code" || word == "error" {
		qualifier, _ := lastWord(strings.TrimRight(before, "-."))
		return statusWords[qualifier]
	}
	if statusWords[word] {
		return true
	}
	for _, suffix := range statusSuffixes {
		if word != "" && word[0] >= utf8.RuneSelf && strings.HasSuffix(before+word, suffix) {
			return true
		}
	}
	return false
}

// isQualified reports whether "code", given the text before it, can mean a status code.
func isQualified(before string) bool {
	word, _ := lastWord(before)
	return word == "" || codeQualifiers[word] || !strings.HasSuffix(strings.ToLower(tail(before, len(word)+1)), word+" ")
}

// hasReasonPhrase reports whether the standard text of a status code follows it.
func hasReasonPhrase(code int, after string) bool {
	phrase := http.StatusText(code)
	after = strings.TrimLeft(after, " :-,()]")
	return phrase != "" && (strings.HasPrefix(after, phrase) || strings.HasPrefix(after, strings.ToUpper(strings.ReplaceAll(phrase, " ", "_"))) ||
		strings.HasPrefix(after, strings.ToUpper(phrase)) || strings.HasPrefix(after, strings.ReplaceAll(phrase, " ", "")))
}

// counts reports whether the text after a number may be its unit, as in "500 rows".
func counts(after string) bool {
	next, spaced := strings.CutPrefix(after, " ")
	n := wordLength(next)
	return strings.HasPrefix(next, "%") || spaced && n > 0 && !afterStatus[strings.ToLower(next[:n])]
}

// lastWord returns the last word of a text in lower case, and what comes before it. The word is
// empty if the text ends in anything but a word and punctuation.
func lastWord(text string) (word, before string) {
	text = strings.TrimRight(text, punctuation)
	before = strings.TrimRightFunc(text, func(r rune) bool { return r == '_' || unicode.IsLetter(r) })
	return strings.ToLower(text[len(before):]), before
}

func tail(s string, n int) string { return s[max(0, len(s)-n):] }
