package setting

import (
	"regexp"
	"strings"
	"unicode"
)

// These work on text, because a URL that cannot be parsed must not be printed either.
var (
	scheme    = regexp.MustCompile(`^\s*[a-zA-Z][a-zA-Z0-9+.-]*://`)
	bareLogin = regexp.MustCompile(`^[^\s/:@]+:\S*@\S+$`) // user:password@host
	urlInText = regexp.MustCompile(`[a-zA-Z][a-zA-Z0-9+.-]*://[^\s"<]*[^\s"<.,:;)]`)
	parameter = regexp.MustCompile(`([?&#][^=&#]*=|[?&#])[^&#]*`)
	longWord  = regexp.MustCompile(`[\w=+~-]{20,}`)
	// secretParameter matches a parameter that is named like a secret, unless its value is a placeholder.
	secretParameter = regexp.MustCompile(`(?i)([?&][\w.-]*(?:token|key|secret|sig|signature|password|auth)=)[^&#\s]+`)
)

// HideURL returns a URL without the parts that can be secret: the login, the values of parameters, and path
// segments that look like the token of a webhook. The URL need not be valid.
func HideURL(url string) string {
	start := scheme.FindString(url)
	rest := url[len(start):]
	if at := strings.LastIndexByte(rest, '@'); at >= 0 { // a password may contain an unescaped / or ?
		if strings.Contains(rest[:at], "?") && strings.Contains(rest[:at], "=") {
			return start + hidden // the @ may as well be part of a secret parameter
		}
		start, rest = start+hidden+"@", rest[at+1:]
	}
	host, rest := cutBefore(rest, "/?#")
	path, query := cutBefore(rest, "?#")
	return start + host + longWord.ReplaceAllStringFunc(path, hideToken) + parameter.ReplaceAllStringFunc(query, hideParameter)
}

func cutBefore(s, chars string) (before, rest string) {
	if i := strings.IndexAny(s, chars); i >= 0 {
		return s[:i], s[i:]
	}
	return s, ""
}

// hideToken keeps names, which have neither digits nor capitals.
func hideToken(word string) string {
	if strings.ContainsFunc(word, unicode.IsDigit) || strings.ContainsFunc(word, unicode.IsUpper) {
		return hidden
	}
	return word
}

// hideParameter takes a parameter with the separator before it.
func hideParameter(p string) string {
	name, value, named := strings.Cut(p, "=")
	switch {
	case len(p) == 1, named && value == "" && len(name) < 20:
		return p
	case named && strings.Trim(value, "=") != "":
		return name + "=" + hidden
	}
	return p[:1] + hidden // a token without a name, perhaps with the padding of base64
}

// HideURLs applies HideURL to every URL in a message.
func HideURLs(message string) string {
	if !strings.Contains(message, "://") {
		return message
	}
	return urlInText.ReplaceAllStringFunc(message, HideURL)
}

// HideInValue returns a configured string without the secrets of its URL, if it has one. It goes by the text
// and not by the key, so that it covers every setting. A link, which is a label and a URL that the UI shows
// to all users, loses only the parameters that are named like secrets.
func HideInValue(value string) string {
	switch {
	case scheme.MatchString(value), bareLogin.MatchString(value):
		return HideURL(value)
	case strings.Contains(value, "://"):
		return secretParameter.ReplaceAllString(value, "${1}"+hidden)
	}
	return value
}
