package harness

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"
)

// Receipt is the part of a deletion's receipt that tests check.
type Receipt struct {
	ID, State, Step, Error         string
	WaitingFor, Notes, Unreachable []string
}

// API is an HTTP port of a frontend, for one tenant.
type API struct {
	Address, Tenant string // Tenant is empty without multitenancy
}

// Call sends a request with a JSON body, which may be nil, and decodes the response into answer, if that is not
// nil. For a while it repeats requests that get the status 503 or 504.
func (d API) Call(method, path string, body, answer any) error {
	for began := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		if err := d.call(method, path, body, answer); !errors.Is(err, ErrLate) || time.Since(began) > 2*time.Minute {
			return err
		}
	}
}

func (d API) call(method, path string, body, answer any) error {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body) // tests pass maps of plain values
	}
	req, err := http.NewRequest(method, "http://"+d.Address+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	if req.Header.Set("Content-Type", "application/json"); d.Tenant != "" {
		req.Header.Set("X-Scope-OrgID", d.Tenant)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if text, err = io.ReadAll(res.Body); err == nil && res.StatusCode >= 300 {
		err = fmt.Errorf("%s %s: %s: %s", method, path, res.Status, text)
		if res.StatusCode == http.StatusServiceUnavailable || res.StatusCode == http.StatusGatewayTimeout {
			err = fmt.Errorf("%w: %w", ErrLate, err)
		}
	}
	if err != nil || answer == nil {
		return err
	}
	return json.Unmarshal(text, answer)
}

// Submit sends a deletion request with "now", and returns when the data is hidden.
func (d API) Submit(request map[string]any) (r Receipt, err error) {
	request["now"] = true
	if err := d.Call(http.MethodPost, "/api/clew/deletions", request, &r); err != nil {
		return r, err
	}
	return d.Await(r.ID, func(r Receipt) bool { return r.State != "matching" })
}

// Await polls a receipt until it satisfies a condition.
func (d API) Await(id string, ok func(Receipt) bool) (Receipt, error) {
	for began := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		var r Receipt
		switch err := d.Call(http.MethodGet, "/api/clew/deletions/"+id, nil, &r); {
		case err != nil:
			return r, err
		case r.State == "failed" || time.Since(began) > 5*time.Minute:
			return r, fmt.Errorf("the receipt stays at %+v", r)
		case ok(r):
			return r, nil
		}
	}
}

// AwaitFinished returns a receipt as soon as it is finished.
func (d API) AwaitFinished(t *testing.T, id string) Receipt {
	t.Helper()
	r, err := d.Await(id, func(r Receipt) bool { return r.State == "finished" })
	if err != nil {
		t.Fatal(err)
	}
	return r
}
