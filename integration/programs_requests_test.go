package integration

import (
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/storage/derived"
)

// checkTraceNames wants a trace for each GraphQL operation of a service, under its name and with its outcome. The page
// of a trace must agree with the list.
func (pages programPages) checkTraceNames(service string, truth map[string]operationTruth) {
	wanted := map[string]operationTruth{}
	for name, figures := range truth {
		if strings.HasPrefix(name, "query") || strings.HasPrefix(name, "mutation") {
			wanted[plainName(name)] = figures
		}
	}
	if len(wanted) == 0 {
		return
	}
	type named struct {
		TraceID string
		Request request.Summary
	}
	listed := map[string]operationTruth{}
	for _, t := range askProgram[struct{ Traces []named }](pages, "search", "service", service, "outcomes", "true", "limit", "1500").Traces {
		name := plainName(driverName(t.Request.Operation))
		counted := listed[name]
		counted.Requests++
		if t.Request.Outcome == derived.OutcomeFailed {
			counted.Failed++
		}
		listed[name] = counted
		if counted.Requests > 1 {
			continue
		}
		if page := askProgram[named](pages, "outcomes", "trace", t.TraceID); page.Request != t.Request {
			pages.Errorf("trace %s has the request %v in a list, and %v on its page", t.TraceID, t.Request, page.Request)
		}
	}
	for name, want := range wanted {
		if listed[name] != want {
			pages.Errorf("the traces of %s are %+v, want %+v", name, listed[name], want)
		}
	}
}
