package main

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/frontend/savedqueries"
	"github.com/clewtrace/clew/storage/backend/stores"
)

// clewAPI answers what the web app and language models ask.
func (p *process) clewAPI(q frontend.FullQuerier, o frontend.Options) http.Handler {
	routes := clewapi.SavedQueries(p.savedQueries(), o.Logger)
	return clewapi.New(p.c.Frontend, q, o, routes...)
}

// savedQueries returns how the team's queries are reached: in the store, once that is known to be this
// process's.
func (p *process) savedQueries() func() (*savedqueries.Store, error) {
	s := savedqueries.New(p.store)
	return func() (*savedqueries.Store, error) {
		if p.store == nil {
			return nil, fmt.Errorf("the team's queries are kept in the bucket of the cluster, which this frontend does not know: set %s", stores.BucketSettings())
		}
		if p.stores != nil {
			select {
			case <-p.bucketIsOwn:
			default:
				return nil, errors.New("the team's queries are kept in the bucket, which has not answered since the start: try again later")
			}
		}
		return s, nil
	}
}
