package mcpapi

import (
	"fmt"
	"math"
	"net/url"
	"regexp"
	"slices"
)

// The TraceQL of an incident can have kilobytes of conditions that only say which spans are calls. A model needs none of
// them to understand the incident, and would have to repeat them to get its traces. So it gets a name in their place.

// longestQuery is the longest TraceQL that an incident keeps.
const longestQuery = 300

// queriesOf returns the members of a finding that have TraceQL, by the last words of their names.
func queriesOf(finding *value) map[string]*value {
	return map[string]*value{"query": finding.get("query"), "selection": finding.get("selection"), "affected": finding.get("affected").get("query")}
}

// queryName matches what stands for one of them. No TraceQL begins like it.
var queryName = regexp.MustCompile(`^\s*@incident/([0-9a-f]+)/(query|selection|affected)\b`)

// incidentID describes an argument that names an incident.
const incidentID = "The incidentId from get-findings (not its id or incident), the id from get-past-findings, or the incident label of an alert."

var fullArgument = argument{name: "full", description: "true adds the points of the charts, and writes out all TraceQL."}

// leanIncidents returns an answer with incidents without their long TraceQL, the points of their charts, and the
// sentences that their summaries repeat.
func leanIncidents(body string) string {
	answer := parseObject(body)
	if answer == nil {
		return body
	}
	hasNames := false
	answer.eachList(func(list *value) {
		for _, item := range list.items {
			for _, finding := range []*value{item, item.get("finding")} {
				hasNames = nameQueries(finding) || hasNames
			}
		}
	})
	body, _ = cut{entries: math.MaxInt, text: math.MaxInt, details: []string{"series", "details", "shortDetails"}}.apply(answer, math.MaxInt)
	if hasNames {
		body = withMember(body, "hint", "A value that begins with @incident/ stands for long TraceQL. Give it to any tool as the query, or as its beginning.")
	}
	return body
}

// nameQueries replaces the long TraceQL of a finding, and reports whether it had any.
func nameQueries(finding *value) (named bool) {
	id := finding.get("incidentId").text()
	for member, q := range queriesOf(finding) {
		if id != "" && len(q.text()) > longestQuery {
			q.token, named = "@incident/"+id+"/"+member, true
		}
	}
	return named
}

// resolveQueries replaces the names from nameQueries in the arguments of a call. It asks as the caller, who so gets no
// more than the incident shows them.
func resolveQueries(given map[string]string, get getter) error {
	for _, argument := range queryArguments {
		name := queryName.FindStringSubmatch(given[argument])
		if name == nil {
			continue
		}
		got, err := get("/api/clew/incidents", url.Values{"id": {name[1]}})
		if err != nil {
			return fmt.Errorf("argument %s: read the incident, whose TraceQL get-findings also gives with full: %w", argument, err)
		}
		var queries []string
		if answer := parseObject(got.body); answer != nil {
			for _, incident := range answer.get("incidents").items {
				queries = append(queries, queriesOf(incident.get("finding"))[name[2]].text())
			}
		}
		// Several tenants may have an incident with one ID.
		if queries = slices.Compact(queries); len(queries) != 1 || queries[0] == "" {
			return fmt.Errorf("argument %s: the TraceQL of the incident %.40s is not known: ask get-findings for its time, with full", argument, name[1])
		}
		given[argument] = queries[0] + given[argument][len(name[0]):]
	}
	return nil
}
