package receivers

import (
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// A text may mix the operator's words with those of spans, and only the source of the alert knows which are which.
// It lists the operator's URLs in Details.URLs. Message.show keeps these and makes the rest inert, so every URL in its
// result is the operator's.

const runbookAnnotation = "runbook_url"

var (
	// urlWord matches a URL, and the punctuation that follows it.
	urlWord   = regexp.MustCompile(`(?i)https?://[\pL\pM\pN!#-;=?@\[\]^_{}~]*`)
	urlOrigin = regexp.MustCompile(`^[^/]*//[^/?#]*`)
	// endsURL matches a text that no app takes for a part of the URL before it.
	endsURL = regexp.MustCompile(`^[.,;:!?)\]'"]*([ \n\t]|$)`)
	cutURL  = regexp.MustCompile(`(?i)https?://\S*…$`)

	// These match the escapes of a path, and the characters that need one: those that a URL cannot have, or also those
	// at which an app may end a link.
	invalidInURL = regexp.MustCompile(`%[[:xdigit:]]{2}|[^\w.~/?#&=+:@!$'()*,;-]`)
	breaksURL    = regexp.MustCompile(`%[[:xdigit:]]{2}|[^\w.~/?#&=+:@-]`)
)

// FirstURL returns the first HTTP or HTTPS URL in a text, without the punctuation of its sentence, or "".
func FirstURL(text string) string {
	word := urlWord.FindString(text)
	for {
		shorter := strings.TrimRight(word, ".,;:!?'*")
		for _, pair := range []string{"()", "[]"} {
			if strings.Count(shorter, pair[1:]) > strings.Count(shorter, pair[:1]) {
				shorter = strings.TrimSuffix(shorter, pair[1:])
			}
		}
		if shorter == word {
			return word
		}
		word = shorter
	}
}

// Origin returns what precedes the path of a URL.
func Origin(link string) string { return urlOrigin.FindString(link) }

// escapeURL returns a URL that every app takes for one link, also if spans have put another URL into its path.
func escapeURL(link string) string {
	origin := Origin(link)
	path := link[len(origin):]
	special := invalidInURL
	if inert(path) != path {
		special = breaksURL
	}
	path = special.ReplaceAllStringFunc(path, func(found string) string {
		if len(found) > 1 && found[0] == '%' {
			return found
		}
		return strings.ReplaceAll(url.QueryEscape(found), "+", "%20")
	})
	return origin + strings.ReplaceAll(path, "://", "%3A//")
}

// nextURL returns the first of the operator's URLs in a text and its position, or "" and the end of the text.
func (m *Message) nextURL(text string) (link string, at int) {
	at = len(text)
	for _, candidate := range m.URLs {
		i := strings.Index(text, candidate)
		if i >= 0 && (i < at || i == at && len(candidate) > len(link)) {
			link = candidate
			at = i
		}
	}
	return link, at
}

// show returns a text that is inert, apart from the operator's URLs.
func (m *Message) show(text string) string {
	text = Cut(text, maxTextBytes)
	var shown strings.Builder
	for {
		link, at := m.nextURL(text)
		shown.WriteString(inert(text[:at]))
		if link == "" {
			return shown.String()
		}
		shown.WriteString(escapeURL(link))
		text = text[at+len(link):]
		if !endsURL.MatchString(text) {
			shown.WriteString(" ")
		}
	}
}

// urlsIn returns the URLs in some results of show, each once.
func urlsIn(shown []string) (urls []string) {
	for _, word := range urlWord.FindAllString(strings.Join(shown, " "), -1) {
		if link := FirstURL(word); !slices.Contains(urls, link) {
			urls = append(urls, link)
		}
	}
	return urls
}

// cutShown is Cut for a result of show. It leaves no part of a URL, which could name another host.
func cutShown(text string, limit int) string {
	return cutURL.ReplaceAllString(Cut(text, limit), "…")
}

// runbook returns the URL of the alert's runbook, or "" if the operator has written none.
func (m *Message) runbook() string {
	text := strings.TrimSpace(m.Annotations[runbookAnnotation])
	link, at := m.nextURL(text)
	if at == 0 && link != Origin(link) {
		link = text // a template may have put a name with spaces into the path
	}
	link = escapeURL(Cut(link, maxTextBytes))
	if len(slackEscapes.Replace(link)) > maxLinkBytes {
		return ""
	}
	return link
}
