package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/scale"
)

// growthQuery is a page or a query of the part "growth".
type growthQuery struct {
	name string
	cold bool // the queriers and the frontend have just started
	// requests are sent at the same time, as a browser does.
	requests []pageRequest
}

// pageRequest is one request. field names the member of its JSON answer that must be the same in all
// clusters. It is empty if the answer depends on where the spans are stored, as sampled ones do.
type pageRequest struct {
	path   string
	params url.Values
	field  string
}

var startPage = []pageRequest{
	{"/api/clew/services", nil, "services"},
	{"/api/clew/findings", url.Values{"causes": {"true"}}, ""},
	{"/api/clew/deployments", nil, "deployments"},
}

var growthQueries = []growthQuery{
	{"start page, cold", true, startPage},
	{"start page, again", false, startPage},
	{"structural query", true, []pageRequest{{"/tempo/api/metrics/query_range", url.Values{"step": {"60s"}, "exemplars": {"0"},
		"q": {`{ kind = server } >> { span.db.statement =~ ".*SELECT.*" } | count_over_time() by (resource.service.name)`}}, "series"}}},
	{"compare()", true, []pageRequest{{"/tempo/api/metrics/query_range", url.Values{"step": {"3600s"}, "exemplars": {"0"},
		"q": {`{ } | compare({ status = error })`}}, ""}}},
	{"scan of an attribute", true, []pageRequest{{"/tempo/api/metrics/query_range", url.Values{"step": {"60s"}, "exemplars": {"0"},
		"q": {`{ span.db.statement =~ ".*SELECT.*" } | count_over_time() by (resource.service.name)`}}, "series"}}},
	{"errors page", true, []pageRequest{{"/api/clew/errors", nil, "groups"}}},
}

// ask sends the requests, and returns the members of their answers that must be the same in all clusters.
func (q *growthQuery) ask(frontend *harness.Server, from, to time.Time) (string, error) {
	answers := make([]string, len(q.requests))
	var g errgroup.Group
	for n, r := range q.requests {
		g.Go(func() (err error) {
			// On a busy machine a process may miss a deadline, such as the second that an ingester has to
			// answer a querier. The work for the incomplete answer counts too.
			for range 5 {
				if answers[n], err = r.send(frontend, from, to); !errors.Is(err, scale.ErrIncomplete) {
					break
				}
				time.Sleep(5 * time.Second) // that is how long the ingester is skipped
			}
			return err
		})
	}
	err := g.Wait()
	return strings.Join(answers, "\n"), err
}

func (r *pageRequest) send(frontend *harness.Server, from, to time.Time) (string, error) {
	params := url.Values{"start": {from.UTC().Format(time.RFC3339)}, "end": {to.UTC().Format(time.RFC3339)}}
	maps.Copy(params, r.params)
	client := http.Client{Timeout: 10 * time.Minute}
	resp, err := client.Get(frontend.URL(harness.PortJaeger, r.path+"?"+params.Encode()))
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	switch missing := resp.Header.Get("Clew-Completeness"); {
	case err != nil:
		return "", err
	case resp.StatusCode == http.StatusServiceUnavailable:
		return "", fmt.Errorf("%w: %w", scale.ErrIncomplete, &harness.StatusError{Code: resp.StatusCode, Path: r.path, Body: body})
	case resp.StatusCode != http.StatusOK:
		return "", &harness.StatusError{Code: resp.StatusCode, Path: r.path, Body: body}
	case missing != "":
		return "", fmt.Errorf("%s: %w: %s", r.path, scale.ErrIncomplete, missing)
	case r.field == "":
		return "", nil
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(body, &members); err != nil {
		return "", fmt.Errorf("the answer of %s: %w", r.path, err)
	}
	if len(members[r.field]) == 0 {
		return "", fmt.Errorf("the answer of %s has no %s", r.path, r.field)
	}
	return string(members[r.field]), nil
}
