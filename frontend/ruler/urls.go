package ruler

import (
	"crypto/rand"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/notify/receivers"
)

// Of one label or annotation, maxURLs URLs of up to maxURLBytes stay links.
const (
	maxURLs     = 10
	maxURLBytes = 2000
)

var (
	// writtenOrigin matches the beginning of a URL whose host is not an action of the template.
	writtenOrigin = regexp.MustCompile(`(?i)https?://[\pL\pN\[][\pL\pN.:@_\[\]-]*`)
	// settingAction matches an action that only inserts a setting, which is the operator's text too.
	settingAction = regexp.MustCompile(`\{\{\s*([$.]?[eE]xternalURL|[$.][eE]xternalLabels\.\w+)\s*\}\}`)
	// urlMark occurs in no text of a span.
	urlMark = rand.Text()
)

// addURLs notes the URLs in one of the alert's texts that the operator has written, at least up to the end of the host.
// text is the result of expand for the template.
//
// To tell them from the URLs of spans, it expands the template again with a mark before each of its own.
func (a *alert) addURLs(template, text string, expand func(template string) string) {
	if !strings.Contains(text, "://") {
		return
	}
	template = settingAction.ReplaceAllStringFunc(template, expand)
	origins := map[string]bool{}
	marked := writtenOrigin.ReplaceAllStringFunc(template, func(origin string) string {
		origins[receivers.FirstURL(origin)] = true
		return urlMark + origin
	})
	parts := strings.Split(expand(marked), urlMark)
	if strings.Join(parts, "") != text { // the template compares or changes a URL
		return
	}
	at := 0
	for _, part := range parts[:min(len(parts)-1, maxURLs)] {
		at += len(part)
		link := receivers.FirstURL(text[at:min(len(text), at+2*maxURLBytes)])
		isWritten := strings.HasPrefix(text[at:], link) && origins[receivers.Origin(link)]
		if isWritten && len(link) <= maxURLBytes && !slices.Contains(a.URLs, link) {
			a.URLs = append(a.URLs, link)
		}
	}
}
