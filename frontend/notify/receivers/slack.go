package receivers

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/setting"
)

// Slack is an incoming webhook, which belongs to one channel.
type Slack struct {
	URL     setting.Secret `yaml:"url"`
	URLFile string         `yaml:"url_file"`
}

// These are Slack's limits for the text of a header, and for any other text in a block.
const slackHeaderLimit, slackTextLimit = 150, 3000

func (s *Slack) traits() traits { return traits{"slack", time.Second} }

func (s *Slack) load(from string) error { return loadURL(&s.URL, s.URLFile, from) }

// slackResolution returns the heading of a resolution by its outcome, which is empty after a recovery.
func slackResolution(d *Details) string {
	switch d.Outcome() {
	case "":
		return "Resolved"
	case Dismissed:
		return "Dismissed"
	case Worsened:
		return "Not over"
	}
	if d.Annotations[FalseAlarmAnnotation] == "true" {
		return "False alarm"
	}
	return "May not be over"
}

// object is a JSON object.
type object = map[string]any

func (s *Slack) request(_ string, m *Message) (setting.Secret, http.Header, any) {
	heading, when := "Firing", "Since "+slackTime(m.StartsAt)
	if m.resolved() {
		heading = slackResolution(&m.Details)
		when = "From " + slackTime(m.StartsAt) + " to " + slackTime(m.EndsAt)
	} else if severity := m.Labels[SeverityLabel]; severity != "" {
		heading += " (" + Cut(inert(severity), 20) + ")"
	}
	heading += ": " + m.title()
	blocks := []object{{"type": "header", "text": plainText(heading, slackHeaderLimit)}}
	if len(slackEscapes.Replace(heading)) > slackHeaderLimit {
		blocks = append(blocks, object{"type": "section", "text": plainText(m.title(), slackTextLimit)})
	}
	description := m.description()
	if description != "" {
		blocks = append(blocks, object{"type": "section", "text": plainText(description, slackTextLimit)})
	}
	names, values := m.labelTexts()
	for i := range names {
		names[i] += ": " + values[i]
	}
	if len(names) > 0 {
		blocks = append(blocks, object{"type": "context", "elements": []object{plainText(strings.Join(names, " · "), slackTextLimit)}})
	}
	if links := slackLinks(urlsIn(append([]string{m.title(), description}, values...))); links != "" {
		blocks = append(blocks, object{"type": "section", "text": markup(links)})
	}
	if runbook := m.runbook(); runbook != "" {
		blocks = append(blocks, object{"type": "section", "text": markup("<" + slackEscapes.Replace(runbook) + "|Runbook>")})
	}
	footer := fmt.Sprintf("<%s|Open in Clew> · %s", slackLinkEscapes.Replace(m.link()), when)
	blocks = append(blocks, object{"type": "section", "text": markup(footer)})
	// text is for push notifications. Unless parse is none, Slack links the URLs and the bare host names in it.
	return s.URL, nil, object{"text": slackText(heading, slackTextLimit), "blocks": blocks,
		"mrkdwn": false, "parse": "none", "unfurl_links": false, "unfurl_media": false}
}

var (
	slackEscapes     = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	slackLinkEscapes = strings.NewReplacer("&", "&amp;", "<", "%3C", ">", "%3E", "|", "%7C")
	cutEscape        = regexp.MustCompile(`&[a-z]*…$`)
)

// slackText escapes the characters of Slack's links and mentions, and keeps the result within a limit.
func slackText(text string, limit int) string {
	return cutEscape.ReplaceAllString(cutShown(slackEscapes.Replace(text), limit), "…")
}

// plainText returns a text that Slack does not parse.
func plainText(text string, limit int) object {
	return object{"type": "plain_text", "text": slackText(text, limit), "emoji": false}
}

// markup returns a text in which Slack parses formatting and what is in angle brackets, but looks for no other links
// or mentions.
func markup(text string) object { return object{"type": "mrkdwn", "text": text, "verbatim": true} }

// slackLinks returns markup with as many links as fit into one text. The texts that have their URLs stay plain, because
// Slack's markup has no escape for the *, _, ~ and ` of a name.
func slackLinks(urls []string) (text string) {
	for _, url := range urls {
		link := "<" + slackEscapes.Replace(url) + ">\n"
		if len(text)+len(link) <= slackTextLimit {
			text += link
		}
	}
	return strings.TrimSpace(text)
}

// slackTime returns a time that Slack shows in the reader's zone.
func slackTime(t time.Time) string {
	return fmt.Sprintf("<!date^%d^{date_short} {time}|%s>", t.Unix(), t.UTC().Format("2006-01-02 15:04 UTC"))
}
