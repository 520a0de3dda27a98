package clewapi

import (
	"net/http"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/linkpattern"
)

// linksAnswer has the patterns of limits.links.
type linksAnswer struct {
	answer
	Trace []linkpattern.Pattern `json:"trace"`
	Span  []linkpattern.Pattern `json:"span"`
}

func (a *api) links(_ *http.Request, t tenant.ID) (answerer, error) {
	var out linksAnswer
	out.Trace, out.Span = a.fe.Links(t).Patterns()
	return &out, nil
}
