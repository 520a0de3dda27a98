package deletions

import (
	"net/http"

	"github.com/clewtrace/clew/frontend/apispec"
)

type route struct {
	pattern string
	answer  endpoint
	doc     apispec.Operation
}

func (a *API) routes() []route {
	const receipt, matching = "frontend/deletions.Receipt", "The deletion is still matching."
	id := apispec.Text("id", "The ID of the deletion.")
	return []route{
		{"POST /api/clew/deletions", a.post, apispec.Operation{
			ID: "startDeletion", Summary: "Starts a deletion, and returns its receipt", Manual: "docs/delete.md",
			Details: "The API asks for no confirmation, and a deletion cannot be undone. Send the request in the body, never in the URL. " +
				"Clew refuses `null` or an empty value in a field that could narrow the request, such as `attribute`, the `start` of a query, or `query` beside `all`.",
			Params: []apispec.Param{apispec.Duration("wait", "How long to wait for the end of matching: `10s` by default, and at most `1m`.")},
			Body:   "frontend/deletions.Request", Returns: receipt,
			Also: map[int]string{http.StatusAccepted: matching},
			Errors: map[int]string{
				http.StatusForbidden:          "Deletion is disabled, or the caller may not delete.",
				http.StatusTooManyRequests:    "200 requests of the tenant are still matching.",
				http.StatusServiceUnavailable: "The store is unavailable.",
			},
		}},
		{"GET /api/clew/deletions", a.list, apispec.Operation{
			ID: "listDeletions", Summary: "The receipts of the tenant's deletions, newest first, without dry runs", Returns: "frontend/deletions.List",
			Params: []apispec.Param{
				apispec.Limit("limit", "The number of receipts.", defaultLimit, maxLimit),
				apispec.Text("before", "The `next` of the previous page."),
			},
		}},
		{"GET /api/clew/deletions/{id}", a.get, apispec.Operation{
			ID: "getDeletion", Summary: "One receipt", Returns: receipt,
			Details: "To follow a deletion, repeat this with `wait=30s` until `state` is no longer `matching`.",
			Params:  []apispec.Param{id, apispec.Duration("wait", "How long to wait for the end of matching, at most `1m`.")},
		}},
		// This one is not strict: a refusal would let the deletion go on.
		{"POST /api/clew/deletions/{id}/cancel", a.changeWith(a.cancel), apispec.Operation{
			ID: "cancelDeletion", Summary: "Cancels a deletion", Params: []apispec.Param{id}, Returns: receipt,
			Also:   map[int]string{http.StatusAccepted: matching},
			Errors: map[int]string{http.StatusConflict: "It has already hidden traces, or has ended."},
		}},
		{"POST /api/clew/deletions/{id}/now", strictly(a.changeWith(a.expedite)), apispec.Operation{
			ID: "expediteDeletion", Summary: "Has the bytes of an open deletion removed as fast as possible", Params: []apispec.Param{id}, Returns: receipt,
			Also: map[int]string{http.StatusAccepted: matching},
		}},
	}
}

// Operations describes the routes under Path, by their patterns.
func Operations() map[string]apispec.Operation {
	all := map[string]apispec.Operation{}
	for _, r := range new(API).routes() {
		all[r.pattern] = r.doc
	}
	return all
}
