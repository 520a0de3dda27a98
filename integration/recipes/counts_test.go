package recipes

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

type counts struct{ Calls, Errors, Refused int }

// A tally has counts by name.
type tally map[string]counts

func (all tally) add(name string, more counts) {
	c := all[name]
	all[name] = counts{c.Calls + more.Calls, c.Errors + more.Errors, c.Refused + more.Refused}
}

var (
	succeeded = counts{Calls: 1}
	failed    = counts{Calls: 1, Errors: 1}
	refused   = counts{Calls: 1, Refused: 1}
)

// A driver sends requests to a program, and counts them by their answers.
type driver struct {
	address  string
	requests tally // by operation
}

// newDriver begins with the requests that follow has sent.
func newDriver(address, operation string) *driver {
	d := &driver{address: address, requests: tally{}}
	for _, req := range requests {
		if req.people == 0 {
			d.requests.add(operation, failed)
		} else {
			d.requests.add(operation, succeeded)
		}
	}
	return d
}

func (d *driver) send(t *testing.T, method, path, body string) (status int, answer []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+d.address+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if answer, err = io.ReadAll(resp.Body); err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, answer
}

// call sends a request of plain HTTP, which must end as wanted.
func (d *driver) call(t *testing.T, route, path string, want counts) {
	t.Helper()
	method, _, _ := strings.Cut(route, " ")
	status, answer := d.send(t, method, path, "")
	if got := map[int]counts{2: succeeded, 4: refused, 5: failed}[status/100]; got != want {
		t.Fatalf("%s: %d %s", path, status, answer)
	}
	d.requests.add(route, want)
}

// graphQL sends an operation, which must end as wanted.
func (d *driver) graphQL(t *testing.T, operation, selection string, want counts) {
	t.Helper()
	_, body := d.send(t, http.MethodPost, "/graphql", fmt.Sprintf(`{"query": %q}`, operation+" "+selection))
	var answer struct {
		Errors []struct{ Extensions struct{ Code string } }
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		t.Fatalf("%v: %s", err, body)
	}
	got := succeeded
	for _, e := range answer.Errors {
		got = map[string]counts{"BAD_USER_INPUT": refused, "INTERNAL_SERVER_ERROR": failed}[e.Extensions.Code]
	}
	if got != want {
		t.Fatalf("%s %s: %s", operation, selection, body)
	}
	d.requests.add(operation, want)
}

// awaitCounts waits until Clew has the requests of the service by operation, and its calls by the kind of callee.
// Each of those kinds must be one node of the map.
func (b *backend) awaitCounts(t *testing.T, requests, calls tally) {
	t.Helper()
	testwait.NoError(t, "Clew counts as the driver does", func() error {
		if got := b.requests(t); !maps.Equal(got, requests) {
			return fmt.Errorf("the requests are\n%+v, want\n%+v", got, requests)
		}
		edges := b.edges(t)
		for kind, want := range calls {
			if got := edges[kind]; !slices.Equal(slices.Collect(maps.Values(got)), []counts{want}) {
				return fmt.Errorf("the calls are %+v, want one %s with %+v", edges, kind, want)
			}
		}
		return nil
	})
}

func (b *backend) requests(t *testing.T) tally {
	var answer struct {
		Operations []struct {
			Name, Role string
			Now        counts
		}
	}
	b.ask(t, "services?service="+service+"&", &answer)
	got := tally{}
	for _, o := range answer.Operations {
		if o.Role == "request" && o.Now.Calls > 0 {
			got.add(o.Name, o.Now)
		}
	}
	return got
}

// edges returns the calls of the service, by the kind and the name of their callee.
func (b *backend) edges(t *testing.T) map[string]tally {
	var graph struct {
		Nodes []struct{ Name, Kind string }
		Edges []struct {
			From, To string
			Now      counts
		}
	}
	b.ask(t, "graph?", &graph)
	byKind := map[string]tally{}
	for _, n := range graph.Nodes {
		for _, e := range graph.Edges {
			if e.From != service || e.To != n.Name {
				continue
			}
			if byKind[n.Kind] == nil {
				byKind[n.Kind] = tally{}
			}
			byKind[n.Kind].add(e.To, e.Now)
		}
	}
	return byKind
}

// ask reads a route of Clew's API for the last hour. The route ends where a parameter can begin.
func (b *backend) ask(t *testing.T, route string, answer any) {
	t.Helper()
	end := time.Now().Add(time.Minute)
	address := fmt.Sprintf("http://%s/api/clew/%sstart=%d&end=%d", b.Jaeger, route, end.Add(-time.Hour).UnixMicro(), end.UnixMicro())
	status, body := harness.Get(t, address, "X-Scope-OrgID", tenant)
	if err := json.Unmarshal(body, answer); err != nil || status != http.StatusOK {
		t.Fatalf("%s: %d %s", route, status, body)
	}
}
