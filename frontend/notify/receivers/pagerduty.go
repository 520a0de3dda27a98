package receivers

import (
	"cmp"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/setting"
)

// PagerDuty is an integration of the type Events API v2.
type PagerDuty struct {
	RoutingKey     setting.Secret `yaml:"routing_key"`
	RoutingKeyFile string         `yaml:"routing_key_file"`
	// URL is for accounts in another service region, and for proxies.
	URL setting.Secret `yaml:"url"`
}

const (
	pagerDutyURL = "https://events.pagerduty.com/v2/enqueue"
	// pagerDutySummaryLimit is PagerDuty's. With the limits of the other texts, an event stays far below its 512 KB.
	pagerDutySummaryLimit, pagerDutyDescriptionLimit = 1024, 8 << 10
)

var routingKey = regexp.MustCompile(`^[!-~]{32}$`)

// pagerDutySeverities maps severities to the four that PagerDuty accepts. Any other becomes error, which pages.
var pagerDutySeverities = map[string]string{"critical": "critical", "warning": "warning", "minor": "warning", "info": "info"}

// An integration accepts about 120 events a minute.
func (p *PagerDuty) traits() traits { return traits{"pagerduty", 600 * time.Millisecond} }

func (p *PagerDuty) load(from string) error {
	if err := loadSecret(&p.RoutingKey, "routing_key", p.RoutingKeyFile, from); err != nil {
		return err
	}
	if !routingKey.MatchString(string(p.RoutingKey)) {
		return errors.New("routing_key: want the 32 characters of the integration key of an Events API v2 integration")
	}
	p.URL = cmp.Or(p.URL, pagerDutyURL)
	return loadURL(&p.URL, "", from)
}

func (p *PagerDuty) request(_ string, m *Message) (setting.Secret, http.Header, any) {
	event := object{"routing_key": string(p.RoutingKey), "dedup_key": m.Key, "event_action": "resolve"}
	outcome := m.Outcome()
	if m.resolved() && outcome == "" {
		return p.URL, nil, event
	}
	details := object{}
	names, values := m.labelTexts()
	for i, name := range names {
		details[name] = values[i]
	}
	summary := cutShown(m.title(), pagerDutySummaryLimit)
	description := cutShown(m.description(), pagerDutyDescriptionLimit)
	if description != "" {
		details["description"] = description
	}
	short := func(text string) string { return strings.TrimSpace(Cut(inert(text), maxLabelBytes)) }
	payload := object{
		"summary":        summary,
		"source":         cmp.Or(short(m.mainService()), "Clew"),
		"severity":       cmp.Or(pagerDutySeverities[strings.ToLower(m.Labels[SeverityLabel])], "error"),
		"timestamp":      m.StartsAt.UTC().Format(time.RFC3339),
		"custom_details": details,
	}
	for field, value := range map[string]string{"group": m.environment(), "class": m.Labels[NameLabel]} {
		if short(value) != "" {
			payload[field] = short(value)
		}
	}
	event["payload"] = payload
	if m.resolved() { // a resolve event may have a payload too, which is its only place for words
		details[OutcomeAnnotation] = short(outcome)
		return p.URL, nil, event
	}
	event["event_action"] = "trigger"
	event["client"], event["client_url"] = "Clew", m.link()
	event["links"] = pagerDutyLinks(m, append([]string{summary, description}, values...))
	return p.URL, nil, event
}

// pagerDutyLinks returns the links of an event. They repeat the URLs in its texts, which PagerDuty need not link.
func pagerDutyLinks(m *Message, shown []string) []object {
	links := []object{{"href": m.link(), "text": "Open in Clew"}}
	if runbook := m.runbook(); runbook != "" {
		links = append(links, object{"href": runbook, "text": "Runbook"})
	}
	for _, href := range urlsIn(shown) {
		if !slices.ContainsFunc(links, func(link object) bool { return link["href"] == href }) {
			links = append(links, object{"href": href, "text": href})
		}
	}
	return links
}
