package receivers

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"
)

func bodyOf(t *testing.T, s service, m *Message) (body object) {
	_, _, request := s.request("team", m)
	data, err := json.Marshal(request)
	must(t, err)
	must(t, json.Unmarshal(data, &body))
	return body
}

func wantAsJSON(t *testing.T, got any, want string) {
	t.Helper()
	data, err := json.Marshal(got)
	must(t, err)
	wantJSON(t, data, want)
}

func TestLinksOfTheOperator(t *testing.T) {
	m := example()
	m.Annotations = map[string]string{"summary": "Down", "description": "<b> at https://a.test/?x=1&y=2, not https://evil.test/", "runbook_url": "https://wiki.test/cart"}
	before := bodyOf(t, &Webhook{}, m)
	if got := bodyOf(t, &PagerDuty{}, m)["payload"].(object)["custom_details"].(object)["description"].(string); !strings.HasSuffix(got, "\nRunbook: https[:]//wiki[.]test/cart") {
		t.Errorf("with a runbook that is no link, the description is %q", got)
	}

	m.URLs = []string{"https://a.test/?x=1&y=2", "https://wiki.test/cart"}
	blocks := bodyOf(t, &Slack{}, m)["blocks"].([]any)
	wantAsJSON(t, []any{blocks[1], blocks[3], blocks[4]}, `[
		{"type": "section", "text": {"type": "plain_text", "emoji": false, "text": "&lt;b&gt; at https://a.test/?x=1&amp;y=2, not https[:]//evil[.]test/"}},
		{"type": "section", "text": {"type": "mrkdwn", "verbatim": true, "text": "<https://a.test/?x=1&amp;y=2>"}},
		{"type": "section", "text": {"type": "mrkdwn", "verbatim": true, "text": "<https://wiki.test/cart|Runbook>"}}]`)
	wantAsJSON(t, bodyOf(t, &PagerDuty{}, m)["links"], `[{"href": "https://clew.test/findings?id=1&a=b", "text": "Open in Clew"},
		{"href": "https://wiki.test/cart", "text": "Runbook"}, {"href": "https://a.test/?x=1&y=2", "text": "https://a.test/?x=1&y=2"}]`)
	unchanged, err := json.Marshal(before)
	must(t, err)
	wantAsJSON(t, bodyOf(t, &Webhook{}, m), string(unchanged))
}

// FuzzSpanTextBesideALink checks that every URL in a message has a host of the operator.
func FuzzSpanTextBesideALink(f *testing.F) {
	const link = "https://wiki.example.test"
	for _, text := range []string{
		".evil.test/", "\r.evil.test", "\u200b@evil.test", " @evil.test", `\@evil.test`, ":1@evil.test", "|Open>", "><https://evil.test|a", "://evil.test", "/ <!channel>", " *bold* `code` ",
		strings.Repeat(link+" ", 500),
	} {
		f.Add(text)
	}
	for _, limit := range []int{slackHeaderLimit - len("Firing (major): [prod] "), maxLabelBytes, pagerDutySummaryLimit - len("[prod] "), slackTextLimit} {
		f.Add(strings.Repeat("x", limit-len(link)) + " ") // the limit falls into the host
	}
	anyHost := regexp.MustCompile(`://([^ \n\t/?#|>]*)`)
	tag := regexp.MustCompile(`<(https://(wiki\.example|clew)\.test|!date)[^<>]*>| · Since |\n`)
	f.Fuzz(func(t *testing.T, text string) {
		m := example()
		m.URLs = []string{link}
		m.Labels["graphs"] = text + link + text
		m.Annotations = map[string]string{"summary": text + link + text, "description": text + link + text + ".", "runbook_url": link + text}
		for _, s := range []service{&Slack{}, &PagerDuty{}} {
			textsOf(bodyOf(t, s, m), func(in object, key, got string) {
				for _, found := range anyHost.FindAllStringSubmatch(got, -1) {
					if host := strings.TrimRight(found[1], `.,;:!)]'"`); host != "wiki.example.test" && host != "clew.test" {
						t.Errorf("%s gets the host %q", s.traits().name, host)
					}
				}
				isMarkup := in["type"] == "mrkdwn" && key == "text"
				if isMarkup && (utf8.RuneCountInString(got) > 3000 || tag.ReplaceAllString(got, "") != "") {
					t.Errorf("Slack parses %d bytes: %.200q", len(got), got)
				}
			})
		}
	})
}
