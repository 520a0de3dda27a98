package main

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/distributor/forward"
)

// buildForwarder builds the forwarder, which sends copies of spans to other backends.
func (p *process) buildForwarder() (*forward.Forwarder, error) {
	c := &p.c.Distributor
	var targets []forward.Target
	if c.ForwardFile != "" {
		var err error
		if targets, err = forward.Read(c.ForwardFile, p.c.Multitenancy); err != nil {
			return nil, fmt.Errorf("distributor.forward_file: %w", err)
		}
	}
	f, err := forward.New(targets, forward.Options{QueueBytes: int64(c.ForwardQueueBytes), Multitenancy: p.c.Multitenancy, Logger: p.component("distributor"), Registerer: p.reg})
	if err != nil {
		return nil, fmt.Errorf("distributor.forward_file: %w", err)
	}
	if c.ForwardFile != "" {
		p.background(func(ctx context.Context) error { f.Follow(ctx, c.ForwardFile, reloadInterval); return nil })
	}
	p.atEnd(func() error { f.Close(forwardDrainTime); return nil })
	return f, nil
}
