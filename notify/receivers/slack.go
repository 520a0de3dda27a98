package receivers

import (
	"cmp"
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

// slackOutcomes has the headings of the resolutions that are no recovery.
var slackOutcomes = map[string]string{Worsened: "Not over", Dismissed: "Dismissed"}

// object is a JSON object.
type object = map[string]any

// request puts the texts of the alert into plain_text objects, which Slack does not parse.
func (s *Slack) request(_ string, m *Message) (setting.Secret, http.Header, any) {
	heading, when := "Firing", "Since "+slackTime(m.StartsAt)
	if m.resolved() {
		heading, when = cmp.Or(slackOutcomes[m.Annotations[OutcomeAnnotation]], "Resolved"), "From "+slackTime(m.StartsAt)+" to "+slackTime(m.EndsAt)
	} else if severity := m.Labels[SeverityLabel]; severity != "" {
		heading += " (" + Cut(inert(severity), 20) + ")"
	}
	heading += ": " + m.title()
	blocks := []object{{"type": "header", "text": plainText(heading, slackHeaderLimit)}}
	if len(slackEscapes.Replace(heading)) > slackHeaderLimit {
		blocks = append(blocks, object{"type": "section", "text": plainText(m.title(), slackTextLimit)})
	}
	if description := m.description(); description != "" {
		blocks = append(blocks, object{"type": "section", "text": plainText(description, slackTextLimit)})
	}
	names, values := m.labelTexts()
	for i := range names {
		names[i] += ": " + values[i]
	}
	if len(names) > 0 {
		blocks = append(blocks, object{"type": "context", "elements": []object{plainText(strings.Join(names, " · "), slackTextLimit)}})
	}
	footer := fmt.Sprintf("<%s|Open in Clew> · %s", slackLinkEscapes.Replace(m.link()), when)
	blocks = append(blocks, object{"type": "section", "text": object{"type": "mrkdwn", "text": footer, "verbatim": true}})
	// This is the text of push notifications. Slack would also link a bare host name in it.
	preview := slackText(strings.ReplaceAll(heading, ".", "."+wordJoiner), slackTextLimit)
	return s.URL, nil, object{"text": preview, "blocks": blocks, "mrkdwn": false, "unfurl_links": false, "unfurl_media": false}
}

var (
	slackEscapes     = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")
	slackLinkEscapes = strings.NewReplacer("&", "&amp;", "<", "%3C", ">", "%3E", "|", "%7C")
	cutEscape        = regexp.MustCompile(`&[a-z]*…$`)
)

// slackText escapes the characters of Slack's links and mentions, and keeps the result within a limit.
func slackText(text string, limit int) string {
	return cutEscape.ReplaceAllString(Cut(slackEscapes.Replace(text), limit), "…")
}

func plainText(text string, limit int) object {
	return object{"type": "plain_text", "text": slackText(text, limit), "emoji": false}
}

// slackTime returns a time that Slack shows in the reader's zone.
func slackTime(t time.Time) string {
	return fmt.Sprintf("<!date^%d^{date_short} {time}|%s>", t.Unix(), t.UTC().Format("2006-01-02 15:04 UTC"))
}
