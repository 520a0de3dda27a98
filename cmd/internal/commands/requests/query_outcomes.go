package requests

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/analysis/listing"
)

// maxOutcomes keeps the address of their request below the 8 KiB that proxies commonly allow.
const maxOutcomes = 100

// addOutcomes adds those of the first traces with errors. Tempo's API has none, so they take another request.
func (o *queryFlags) addOutcomes(ctx context.Context, a *queryAnswer) {
	byID := map[string]*foundTrace{}
	var conditions []string
	for i, found := range a.Traces {
		if found.Errors > 0 && len(conditions) < maxOutcomes {
			id := fmt.Sprintf("%032s", found.TraceID)
			byID[id] = &a.Traces[i]
			conditions = append(conditions, "trace:id="+strconv.Quote(id))
		}
	}
	if len(conditions) == 0 {
		return
	}
	v := url.Values{"q": {"{" + strings.Join(conditions, "||") + "}"}, "outcomes": {"true"}, "limit": {strconv.Itoa(len(conditions))}}
	v.Set("start", a.Start.Format(time.RFC3339Nano))
	v.Set("end", a.End.Format(time.RFC3339Nano))
	var got struct {
		Traces []struct {
			TraceID string
			Outcome *listing.Outcome
		}
	}
	// The list is complete without them, and a server of an earlier release may lack the route.
	_ = o.api.call(ctx, http.MethodGet, "/api/clew/search?"+v.Encode(), nil, &got)
	for _, t := range got.Traces {
		if found := byID[t.TraceID]; found != nil {
			found.Outcome = t.Outcome
		}
	}
}

// outcomeText says how a request has ended, and where its errors began: "failed 502, cart: no such item".
func outcomeText(o *listing.Outcome) string {
	if o == nil {
		return "-"
	}
	text := "ok"
	if o.Failed {
		text = "failed"
	}
	text = cmp.Or(string(o.Outcome), text) // a server of 0.5.0 sends none
	if o.Status != "" {
		text += " " + o.Status
	}
	if o.Origin != nil {
		text += ", " + o.Origin.Service + ": " + cmp.Or(o.Origin.Message, o.Origin.Name)
	}
	return text
}
