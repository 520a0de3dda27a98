package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/clewtrace/clew/cmd/internal/pages"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/strict"
)

// prepareShutdown removes the ingester from the ring permanently, and responds when all of its spans are
// in blocks. A client that disconnects earlier can repeat the request.
func (o *ops) prepareShutdown(w http.ResponseWriter, r *http.Request) {
	err := pages.ErrNoRing
	if o.cluster != nil {
		err = o.cluster.ring.PrepareShutdown()
	}
	if err != nil {
		http.Error(w, err.Error(), ringStatusCode(err))
		return
	}
	o.log.Info("this ingester will leave the ring permanently when it is stopped", "client", r.RemoteAddr)
	if err := o.ingester.Leave(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "nobody needs this ingester any more: stop it; its data directory can be deleted")
}

// forget removes the ingester named by the parameter name from the ring, and deletions stop waiting for it.
// With spans=lost it also removes it from the roster, so that queries stop reporting its spans as missing.
func (o *ops) forget(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 1<<10)
	if err := strict.Form(r, "name", "spans"); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	name, spans := r.FormValue("name"), r.FormValue("spans")
	if name == "" {
		http.Error(w, "parameter name: want the name of an ingester, as listed at GET /status/ring", http.StatusBadRequest)
		return
	}
	if spans != "" && spans != "lost" {
		http.Error(w, fmt.Sprintf("parameter spans: %.80q is not valid: want lost, which gives up the spans that only this ingester held", spans), http.StatusBadRequest)
		return
	}
	err := pages.ErrNoRing
	if o.cluster != nil {
		err = o.cluster.ring.Forget(name)
	}
	if spans == "lost" && o.cluster != nil {
		o.giveUp(w, r, name, err)
		return
	}
	var waited bool
	var notRecorded error
	if o.cluster != nil && o.cluster.roster != nil && !errors.Is(err, ring.ErrAlive) {
		ctx, cancel := context.WithTimeout(r.Context(), forgetTimeout)
		defer cancel()
		waited, notRecorded = o.cluster.roster.Forget(ctx, name)
	}
	if err != nil && (!waited || notRecorded != nil) { // after a timeout, only the roster knows the ingester
		http.Error(w, errors.Join(err, notRecorded).Error(), ringStatusCode(err))
		return
	}
	o.log.Info("ingester forgotten by the ring", "name", name, "client", r.RemoteAddr)
	fmt.Fprintf(w, "%s is no longer in the ring\n", name)
	if notRecorded != nil {
		fmt.Fprintf(w, "deletions may still wait for it, so repeat this request: %v\n", notRecorded)
	}
}

// forgetTimeout limits how long forget waits for the store.
const forgetTimeout = 10 * time.Second

func ringStatusCode(err error) int {
	if errors.Is(err, ring.ErrAlive) {
		return http.StatusConflict
	}
	return http.StatusNotFound
}
