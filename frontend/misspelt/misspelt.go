// Package misspelt checks the names that a person or a language model has typed. The API answers a question about an
// unknown name with an empty list, which reads as "nothing is wrong".
package misspelt

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/spelling"
)

// ErrUnsure marks a name that is not in the lists of names, as far as they could be read.
var ErrUnsure = errors.New("the name may be misspelt")

// ServicesPath is the one route of Tempo's API that a Checker asks. The others are Clew's own.
const ServicesPath = "/status/services"

// Checker asks the API as the user, so it suggests only names that the user may see.
type Checker struct {
	// Get decodes the JSON of a route into answer, and then returns the result of Incomplete.
	Get func(path string, v url.Values, answer any) error
	// Start and End are the time range of the question. Either may be empty.
	Start, End string
}

// Incomplete returns an error if the headers of a list say that it lacks entries.
func Incomplete(h http.Header) error {
	if strings.HasPrefix(h.Get(frontend.CompletenessHeader), "incomplete") || h.Get(frontend.TruncatedHeader) != "" {
		return errors.New("the list of names is incomplete")
	}
	return nil
}

type named []struct{ Name string }

func (list named) names() (names []string) {
	for _, entry := range list {
		names = append(names, entry.Name)
	}
	return names
}

// Service returns an error with a suggestion, unless the name is empty or known. A service is known while any of its
// spans or incidents is stored, so a silent one is. So is a dependency that was called in the time range.
func (c Checker) Service(name string) error {
	name = strings.TrimSpace(name)
	if name == "" {
		return nil
	}
	var services []string
	unread := c.Get(ServicesPath, nil, &services)
	if slices.Contains(services, name) {
		return nil
	}
	// The next two routes may be unavailable, as in a process that keeps no incidents. The list above then decides.
	nodes, _ := c.nodes()
	known := append(services, nodes...)
	if slices.Contains(known, name) {
		return nil
	}
	var record struct{ Incidents []struct{} }
	_ = c.Get("/api/clew/incidents", url.Values{"service": {name}, "limit": {"1"}}, &record)
	switch {
	case len(record.Incidents) > 0:
		return nil
	case unread != nil:
		return fmt.Errorf("service %.100q: %w, and could not be checked: %.200s", name, ErrUnsure, unread.Error())
	}
	return fmt.Errorf("there is no service %.100q: %s", name, suggest(name, known))
}

// Environment returns a warning with a suggestion if the time range has no spans of an environment, and otherwise "".
// That is no error, because the environment may be silent.
func (c Checker) Environment(name string) string {
	name = strings.TrimSpace(name)
	if name == "" {
		return ""
	}
	var list struct {
		Environments                      named
		Omitted, OtherSpans, UnknownSpans float64
	}
	err := c.Get("/api/clew/environments", url.Values{"start": {c.Start}, "end": {c.End}, "limit": {"1000"}}, &list)
	known := list.Environments.names()
	if err != nil || list.Omitted+list.OtherSpans+list.UnknownSpans > 0 || name == "<none>" || slices.Contains(known, name) {
		return ""
	}
	return fmt.Sprintf("the time range has no spans of the environment %.100q: %s", name, suggest(name, known))
}

// Operation is like Environment, for an operation of a service.
func (c Checker) Operation(service, name string) string {
	if service == "" || name == "" {
		return ""
	}
	var list struct {
		Operations named
		More       bool
	}
	err := c.Get("/api/clew/operations", url.Values{"start": {c.Start}, "end": {c.End}, "service": {service}}, &list)
	known := slices.Compact(list.Operations.names())
	if err != nil || list.More || len(known) == 0 || slices.Contains(known, name) {
		return ""
	}
	return fmt.Sprintf("the time range has no spans of the operation %.100q: %s", name, suggest(name, known))
}

// Dependency is like Environment, for a node of the service graph.
func (c Checker) Dependency(name string) string {
	if name == "" {
		return ""
	}
	known, err := c.nodes()
	if err != nil || slices.Contains(known, name) {
		return ""
	}
	return fmt.Sprintf("the service graph of the time range has no dependency %.100q: %s", name, suggest(name, known))
}

func (c Checker) nodes() ([]string, error) {
	var graph struct{ Nodes named }
	err := c.Get("/api/clew/graph", url.Values{"start": {c.Start}, "end": {c.End}}, &graph)
	return graph.Nodes.names(), err
}

func suggest(name string, known []string) string {
	if len(known) == 0 {
		return "nothing has sent spans"
	}
	const most = 3
	nearest, similar := spelling.Nearest(name, known)
	var quoted []string
	for _, word := range nearest[:min(len(nearest), most)] {
		quoted = append(quoted, fmt.Sprintf("%.100q", word))
	}
	if similar {
		return "did you mean " + strings.Join(quoted, " or ") + "?"
	}
	return "the nearest names are " + strings.Join(quoted, ", ")
}
