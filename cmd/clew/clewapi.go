package main

import (
	"fmt"
	"net/http"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/archived"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/frontend/savedqueries"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage/backend/stores"
)

// clewAPI returns Clew's own API, which the UI and language models use.
func (p *process) clewAPI(q frontend.FullQuerier, kept *archived.Service, o frontend.Options) http.Handler {
	routes := clewapi.SavedQueries(p.savedQueries(), o.Logger)
	rules := p.ruler.WebAPI(frontend.InEnvironment(call.To(q)))
	routes = append(routes, clewapi.RuleRoutes(rules)...)
	routes = append(routes, clewapi.NotificationRoutes(p.notifications)...)
	routes = append(routes, clewapi.Archive(kept)...)
	routes = append(routes, clewapi.Usage(p.usage())...)
	return clewapi.NewWithRecord(p.storedFindings, rules.Calls, p.c.Frontend, q, o, routes...)
}

// savedQueries returns an accessor for the saved queries. The accessor fails until the store is known to
// belong to this process.
func (p *process) savedQueries() func() (*savedqueries.Store, error) {
	s := savedqueries.New(p.store)
	return func() (*savedqueries.Store, error) {
		if err := p.storeProblem("saved queries"); err != nil {
			return nil, err
		}
		return s, nil
	}
}

// storeProblem returns why a frontend cannot keep something, such as "rules", in the store, or nil.
func (p *process) storeProblem(what string) error {
	if p.store == nil {
		return fmt.Errorf("%s are stored in the cluster's bucket, which is not configured on this frontend: set %s", what, stores.BucketSettings())
	}
	if p.stores != nil {
		select {
		case <-p.bucketIsOwn:
		default:
			return fmt.Errorf("%s are stored in the bucket, which has been unreachable since startup: try again later", what)
		}
	}
	return nil
}
