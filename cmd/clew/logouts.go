package main

import (
	"cmp"
	"context"
	"net/http"
	"path"
	"path/filepath"

	"github.com/clewtrace/clew/internal/cluster/logouts"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/vfs"
)

// gatewayLogouts returns where the gateway keeps ended sessions, or nil if it has no frontend to log in to.
func (p *process) gatewayLogouts() logouts.Source {
	var source logouts.Source
	up := p.c.Gateway.Upstreams
	switch address := cmp.Or(up.Tempo, up.Jaeger); {
	case p.hasRole(ring.Frontend):
		source = p.storedLogouts()
	case address != "":
		source = logouts.Ask(address, p.clientTLS())
	default:
		return nil
	}
	return logouts.Spooled(source, vfs.OS{}, path.Join(filepath.ToSlash(p.c.DataDir), logouts.SpoolFile))
}

// storedLogouts keeps the sessions that have ended in the store.
func (p *process) storedLogouts() logouts.Source {
	problem := func() error { return p.storeProblem("logouts") }
	if p.store == nil {
		return func(context.Context, logouts.List) (logouts.List, error) { return nil, problem() }
	}
	return logouts.InStore(p.store, problem)
}

// withLogouts adds the route for separate gateways, which may know either of a frontend's ports.
func withLogouts(other http.Handler, ended logouts.Source) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && r.URL.Path == logouts.Path {
			ended.ServeHTTP(w, r)
		} else {
			other.ServeHTTP(w, r)
		}
	})
}
