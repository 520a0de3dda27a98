// Package committer carries the manifest changes of a busy tenant to one ingester, the tenant's committer,
// which writes many changes in one version. The ring chooses that ingester. Processes need not agree on it:
// several committers only compete for the manifest, as other writers do. storage/manifest/doc.go
// explains the design.
package committer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// timeout bounds a call of Forward. It is long, because a sender that gave up on a slow committer would
	// compete with it for the manifest, and would make it slower still.
	timeout = time.Minute
	// checkEvery is how often a sender checks that the ingester for which it waits is still alive.
	checkEvery = time.Second
	// candidates is how many ingesters are tried. The second one stands in until the ring notices that the
	// first has died, and until the first withdraws if it cannot reach the store.
	candidates = 2
)

// Forwarder finds the committer of a tenant. It is safe for concurrent use.
type Forwarder struct {
	Self string // this process's name in the ring
	View func() *ring.View
	// Send passes a request to manifest.Manifests.CommitForwarded in another process.
	Send func(ctx context.Context, to *ring.Instance, id tenant.ID, request []byte) error
}

// Forward implements manifest.Options.Forward.
func (f *Forwarder) Forward(ctx context.Context, id tenant.ID, request []byte) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	all := f.View().Committers(string(id))
	var errs []error
	for _, to := range all[:min(len(all), candidates)] {
		if to.Name == f.Self || ctx.Err() != nil {
			break
		}
		err := f.sendWhileAlive(ctx, to, id, request)
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", to.Name, err))
	}
	if errs == nil {
		return manifest.ErrNoCommitter
	}
	return errors.Join(errs...)
}

// sendWhileAlive is Send, but gives up on an ingester that hangs.
func (f *Forwarder) sendWhileAlive(ctx context.Context, to *ring.Instance, id tenant.ID, request []byte) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- f.Send(ctx, to, id, request) }()
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			return err
		case <-tick.C:
			if !slices.ContainsFunc(f.View().Members(), func(m ring.Member) bool { return m.Name == to.Name && m.Alive }) {
				return errDead
			}
		}
	}
}

var errDead = errors.New("it has stopped responding")
