// Package requests has the commands that ask a running Clew to run a query, to show, delete or archive traces,
// to list incidents and services, or to check a release.
package requests

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
)

// apiFlags say how a command reaches a running Clew.
type apiFlags struct{ sharedflags.Server }

func (o *apiFlags) register(f *pflag.FlagSet) {
	o.URL, o.Timeout = "http://localhost:16686", 2*time.Minute
	o.Register(f, "URL of the web app, or of a tenant at the gateway: https://HOST/api/traces/v1/TENANT")
}

// call sends a request with body, unless that is nil, as JSON. It decodes the response into answer.
func (o *apiFlags) call(ctx context.Context, method, path string, body, answer any) error {
	var sent []byte
	if body != nil {
		var err error
		sent, err = json.Marshal(body)
		if err != nil {
			return err
		}
	}
	r, err := o.Send(ctx, method, path, typeJSON, sent)
	if err != nil {
		return err
	}
	return decode(r, answer)
}

const typeJSON = "application/json"

// decode reads the JSON of a successful response into answer.
func decode(r *sharedflags.Response, answer any) error {
	if r.Code/100 == 2 && json.Unmarshal(r.Body, answer) == nil {
		return nil
	}
	return refusal(r)
}

// gatewayTenants ends the gateway's refusal of a path without a tenant.
const gatewayTenants = "/api/traces/v1/"

// refusal explains a response that is not the expected one.
func refusal(r *sharedflags.Response) error {
	var failure struct{ Error string }
	explained := json.Unmarshal(r.Body, &failure) == nil && failure.Error != ""
	text := failure.Error
	if !explained {
		text = fmt.Sprintf("%d %s: %.600s", r.Code, http.StatusText(r.Code), cmp.Or(r.Header.Get("Location"), strings.TrimSpace(string(r.Body))))
	}
	switch {
	case r.Code == http.StatusUnauthorized:
		return fmt.Errorf("%s: check --tenant and --token", text)
	case r.Code == http.StatusNotFound && strings.HasSuffix(text, gatewayTenants):
		base, _, _ := strings.Cut(r.From, "/api/")
		return fmt.Errorf("this is a gateway, so name your tenant as the address of the web app does: --url %s%sTENANT", base, gatewayTenants)
	case !explained && (r.Code/100 == 2 || r.Code == http.StatusNotFound || r.Code == http.StatusMethodNotAllowed):
		return fmt.Errorf("%s does not serve this API (%d %s): --url must name the web app, with its path prefix, on this version of Clew or a later one", r.From, r.Code, http.StatusText(r.Code))
	}
	return errors.New(text)
}
