package receivers

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/mask"
	"github.com/clewtrace/clew/internal/shorten"
)

const (
	// maxLabels is how many labels a person is shown, and maxLabelBytes limits each name and each value.
	maxLabels, maxLabelBytes = 50, 255
	// maxEnvironmentBytes leaves most of a heading for the summary.
	maxEnvironmentBytes = 40
	// maxLinkBytes leaves room for the escaped link in one of Slack's texts.
	maxLinkBytes = 2500
	// maxImpactBytes leaves room in one of Slack's texts for the cause and the evidence. A bad zone lists all its services.
	maxImpactBytes = 1500
	// maxTextBytes is more than any receiver shows of one text.
	maxTextBytes = 10 << 10
)

// Cut shortens a text to at most limit bytes, which is within a limit of as many characters however they are
// counted.
func Cut(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return shorten.Bytes(text, limit-len("…"))
}

// title returns a line that says what an alert is about, and in which environment. It is never empty. Like
// description and labelTexts, it is inert apart from the operator's URLs.
func (m *Message) title() string {
	line := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	name := cmp.Or(line(inert(m.Labels[NameLabel])), "Alert")
	if service := line(inert(m.mainService())); service != "" {
		name += " in " + service
	}
	title := cmp.Or(line(m.show(m.Annotations["summary"])), name)
	if environment := line(inert(m.environment())); environment != "" {
		return "[" + Cut(environment, maxEnvironmentBytes) + "] " + title
	}
	return title
}

// The annotations with the three lines of an incident, and with the reason why a minor one wakes nobody.
const (
	ImpactAnnotation   = "impact"
	CauseAnnotation    = "cause"
	EvidenceAnnotation = "evidence"
	WhyMinorAnnotation = "why_minor"
)

// IncidentDescription returns the description of an incident's alert, from its other annotations.
func IncidentDescription(annotations map[string]string) string {
	impact := annotations[ImpactAnnotation]
	text := "Impact: " + Cut(mask.Text(impact), maxImpactBytes) + "\nCause: " + annotations[CauseAnnotation] + "\nEvidence: " + annotations[EvidenceAnnotation]
	if why := annotations[WhyMinorAnnotation]; why != "" && !strings.Contains(impact, why) {
		text += "\nWhy it is minor: " + why
	}
	return text
}

// description returns the description unless it only repeats the title. It adds a runbook that cannot be a link.
func (m *Message) description() (text string) {
	if m.Annotations["description"] != m.Annotations["summary"] {
		text = strings.TrimSpace(m.show(m.Annotations["description"]))
	}
	if runbook := m.Annotations[runbookAnnotation]; runbook != "" && m.runbook() == "" {
		text += "\nRunbook: " + inert(runbook)
	}
	return strings.TrimSpace(text)
}

// labelTexts returns the labels, sorted by name.
func (m *Message) labelTexts() (names, values []string) {
	all := slices.Sorted(maps.Keys(m.Labels))
	for _, name := range all[:min(len(all), maxLabels)] {
		names = append(names, Cut(inert(name), maxLabelBytes))
		values = append(values, cutShown(m.show(m.Labels[name]), maxLabelBytes))
	}
	return names, values
}

// link returns the URL of the alert in Clew's UI.
func (m *Message) link() string {
	if len(slackLinkEscapes.Replace(m.Link)) > maxLinkBytes || !strings.HasPrefix(m.Link, m.UI+"/") {
		return m.UI + "/"
	}
	return m.Link
}
