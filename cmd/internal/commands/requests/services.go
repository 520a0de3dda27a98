package requests

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/plural"
)

// listedService is a service in the API's answer, and in the JSON of clew services.
type listedService struct {
	Name             string             `json:"name"`
	ServiceNamespace *string            `json:"serviceNamespace,omitempty"`
	Now              servicemap.Figures `json:"now"`
	// Trouble compares with the time before the range, as servicemap.Health does. An ended incident adds its slowdown.
	Trouble []string `json:"trouble,omitempty"`
	// Ended has those kinds of Trouble that are over.
	Ended []servicemap.Ended `json:"ended,omitempty"`
	// Incidents are the open ones, its own first.
	Incidents []openIncident `json:"incidents,omitempty"`
}

type openIncident struct {
	ID       string            `json:"id"`
	Severity findings.Severity `json:"severity"`
	Title    string            `json:"title"`
	// Affected is set if the problem is in something that the service calls.
	Affected bool `json:"affected,omitempty"`
}

// NewServicesCommand returns clew services.
func NewServicesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "services", Short: "List the services with their requests, errors and open incidents",
		Long: `List the services of a running Clew, with their requests in the time range. The default
is the last hour. First come those with an incident that is open at the end of the
range, however old it is, and then those that such an incident affects. Only the JSON
has Clew's own service, and its durations are seconds.

` + exactnessHelp,
		Example: `  clew services
  clew services --environment production --start now-15m`,
	}
	var o lister
	o.register(cmd, o.listServices)
	return cmd
}

func (o *lister) listServices(cmd *cobra.Command) error {
	var got struct {
		Services  []*listedService
		Omitted   int
		Shortened bool
		Lacks     findings.Lacks
	}
	err := o.ask(cmd.Context(), "services", url.Values{"examine": {"true"}}, &got)
	if err == nil && len(got.Services) == 0 {
		err = o.checkNames(cmd.Context(), "")
	}
	if err != nil {
		return err
	}
	o.addLacks(got.Lacks)
	if got.Omitted > 0 {
		o.addIncomplete("it lacks " + plural.Of(got.Omitted, "more service"))
	}
	if got.Shortened {
		o.addIncomplete("the time range is longer than the tenant's limit, so only its end is counted")
	}
	unmarked := "-"
	list, err := o.incidents(cmd.Context(), "")
	if err != nil {
		unmarked = "?"
		o.addIncomplete("the incidents could not be read: " + err.Error())
	}
	addEndedSlowdowns(got.Services, slices.DeleteFunc(slices.Clone(list), func(i incidents.Incident) bool { return o.isOpen(&i) }))
	open := slices.DeleteFunc(list, func(i incidents.Incident) bool { return !o.isOpen(&i) })
	data := struct {
		listed
		Services []*listedService `json:"services"`
	}{o.listed, withIncidents(got.Services, open)}
	isOwn := func(s *listedService) bool { return s.Name == findings.OwnService && len(s.Incidents) == 0 }
	others := slices.DeleteFunc(slices.Clone(data.Services), isOwn)
	return o.print(cmd, data, serviceTable(others, unmarked), "services")
}

// addEndedSlowdowns gives services the times of the first of some closed incidents that has slowed them down. Their own
// figures show a slowdown only against a faster previous period, which a new installation lacks.
func addEndedSlowdowns(services []*listedService, closed []incidents.Incident) {
	for _, i := range closed {
		f := i.Finding
		if f.Kind != findings.Slow || i.Review != nil && i.Review.Status == incidents.Dismissed {
			continue
		}
		for _, s := range services {
			isConcerned := s.isBlamed(f) || s.isServiceOf(f) || slices.Contains(f.Suffering, s.Name)
			if isConcerned && !slices.Contains(s.Trouble, servicemap.Slower) {
				s.Trouble = append(s.Trouble, servicemap.Slower)
				s.Ended = append(s.Ended, servicemap.Ended{Trouble: servicemap.Slower, Since: i.Since, Until: cmp.Or(f.Until, i.Until)})
			}
		}
	}
}

// withIncidents marks the services, and puts the marked ones first, in the order of their incidents. It adds what is
// blamed and has no row: a database, or a service that has long been silent.
func withIncidents(services []*listedService, open []incidents.Incident) []*listedService {
	slices.SortStableFunc(services, func(a, b *listedService) int { return strings.Compare(a.Name, b.Name) })
	marked := []*listedService{}
	mark := func(s *listedService, i *incidents.Incident, affected bool) {
		if len(s.Incidents) == 0 {
			marked = append(marked, s)
		}
		s.Incidents = append(s.Incidents, openIncident{i.ID, i.Finding.Severity, i.Finding.Title, affected})
	}
	for _, i := range open {
		f := i.Finding
		if f.Place == nil && !slices.ContainsFunc(services, func(s *listedService) bool { return s.isBlamed(f) }) {
			missing := &listedService{Name: cmp.Or(f.Dependency, f.Service)}
			if f.Dependency == "" {
				missing.ServiceNamespace = f.ServiceNamespace
			}
			services = append(services, missing)
		}
		for _, s := range services {
			if s.isBlamed(f) {
				mark(s, &i, false)
			}
		}
	}
	for _, i := range open {
		for _, s := range services {
			if !s.isBlamed(i.Finding) && (s.isServiceOf(i.Finding) || slices.Contains(i.Finding.Suffering, s.Name)) {
				mark(s, &i, true)
			}
		}
	}
	return append(marked, slices.DeleteFunc(services, func(s *listedService) bool { return len(s.Incidents) > 0 })...)
}

func (s *listedService) isBlamed(f *findings.Finding) bool {
	if f.Dependency != "" {
		return s.Name == f.Dependency
	}
	return s.isServiceOf(f)
}

func (s *listedService) isServiceOf(f *findings.Finding) bool {
	return s.Name == f.Service && (s.ServiceNamespace == nil || f.ServiceNamespace == nil || *s.ServiceNamespace == *f.ServiceNamespace)
}

// serviceTable writes unmarked for a service without incidents.
func serviceTable(services []*listedService, unmarked string) *status.Table {
	t := &status.Table{Columns: []string{"SERVICE", "REQUESTS", "ERRORS", "P95", "OPEN INCIDENT"}}
	for _, s := range services {
		name := cmp.Or(s.Name, "(all services)") // the incident of a silent environment may name none
		if s.ServiceNamespace != nil && *s.ServiceNamespace != "" {
			name = *s.ServiceNamespace + "/" + name
		}
		figures := slices.Repeat([]status.Cell{{Text: "-", Number: true}}, 3)
		if now := s.Now; now.Calls > 0 {
			share := words.Percent(float64(now.Errors) / float64(now.Calls))
			figures = []status.Cell{status.Count(now.Calls), {Text: share, Number: true}, number(now.P95).cell(unitSeconds)}
		}
		t.Rows = append(t.Rows, slices.Concat([]status.Cell{status.Text(name)}, figures, []status.Cell{status.Text(s.mark(unmarked))}))
	}
	return t
}

// troubleText has the present tense only for trouble that goes on.
func (s *listedService) troubleText() string {
	times := map[string][]string{}
	for _, e := range s.Ended {
		times[e.Trouble] = append(times[e.Trouble], clockText(e.Since)+" to "+clockText(e.Until))
	}
	pastTense := map[string]string{servicemap.Failing: "failed", servicemap.Slower: "was slow"}
	texts := slices.Clone(s.Trouble)
	for i, trouble := range texts {
		if times[trouble] != nil {
			texts[i] = cmp.Or(pastTense[trouble], trouble) + " " + strings.Join(times[trouble], " and ")
		}
	}
	return strings.Join(texts, ", ")
}

// clockText writes Unix milliseconds in UTC, with the date if they are more than a day ago.
func clockText(ms int64) string {
	at := time.UnixMilli(ms).UTC()
	if time.Since(at) > 24*time.Hour {
		return at.Format("2006-01-02 15:04")
	}
	return at.Format("15:04")
}

// mark describes the first incident, and counts the others.
func (s *listedService) mark(unmarked string) string {
	if len(s.Incidents) == 0 && len(s.Trouble) > 0 {
		return unmarked + " (but " + s.troubleText() + ")"
	}
	if len(s.Incidents) == 0 {
		return unmarked
	}
	first := s.Incidents[0]
	label := string(first.Severity)
	if first.Affected {
		label = "affected"
	}
	if more := len(s.Incidents) - 1; more > 0 {
		label += fmt.Sprintf(" (+%d)", more)
	}
	return label + ": " + first.Title
}
