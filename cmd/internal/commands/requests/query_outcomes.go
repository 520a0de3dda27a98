package requests

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/listing"
	"github.com/clewtrace/clew/frontend/analysis/request"
)

// outcomesAtOnce keeps the address of their request below the 8 KiB that proxies commonly allow.
const outcomesAtOnce = 100

// addOutcomes counts the failed spans of the traces, names their requests, and says how those with errors have ended.
// Tempo's API knows only roots and the status of spans, so this takes more calls. The list is complete without them.
func (o *queryFlags) addOutcomes(ctx context.Context, a *queryAnswer) {
	for some := range slices.Chunk(a.Traces, outcomesAtOnce) {
		if o.readOutcomes(ctx, a, some) != nil {
			return
		}
	}
}

func (o *queryFlags) readOutcomes(ctx context.Context, a *queryAnswer, traces []foundTrace) error {
	byID := map[string]*foundTrace{}
	var conditions []string
	for i, found := range traces {
		id := fmt.Sprintf("%032s", found.TraceID)
		byID[id] = &traces[i]
		conditions = append(conditions, "trace:id="+strconv.Quote(id))
	}
	v := url.Values{"q": {"{" + strings.Join(conditions, "||") + "}"}, "outcomes": {"true"}, "limit": {strconv.Itoa(len(conditions))}}
	v.Set("start", a.Start.Format(time.RFC3339Nano))
	v.Set("end", a.End.Format(time.RFC3339Nano))
	var got struct {
		Traces []struct {
			TraceID string
			Errors  int
			Request *request.Summary
			Outcome *listing.Outcome
		}
	}
	err := o.api.call(ctx, http.MethodGet, "/api/clew/search?"+v.Encode(), nil, &got)
	for _, t := range got.Traces {
		found := byID[t.TraceID]
		if found == nil {
			continue
		}
		found.Request = t.Request
		if t.Outcome != nil && found.Errors+t.Errors > 0 {
			found.Errors = t.Errors
			found.Outcome = t.Outcome
		}
	}
	return err
}

// outcomeText says how a request has ended, and where its errors began: "failed 502, cart: no such item".
func outcomeText(o *listing.Outcome) string {
	if o == nil {
		return "-"
	}
	text := cmp.Or(string(o.Outcome), "ok") // a trace without a root has none
	if o.Status != "" {
		text += " " + o.Status
	}
	if o.Origin != nil {
		text += ", " + o.Origin.Service + ": " + cmp.Or(o.Origin.Message, o.Origin.Name)
	}
	return text
}
