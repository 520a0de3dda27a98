package releasecheck

import (
	"context"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
)

// On a bucket, each step of a check waits for several round trips. Steps that do not depend on each other therefore run
// as branches. They are joined in a fixed order, so the answer does not depend on which ends first.

// branch is a step that runs on a copy of a check. Its answer has only what the step has added.
type branch struct {
	check
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

// start begins a step. The caller must call stop, also after join.
func (c *check) start(ctx context.Context, step func(*check, context.Context) error) *branch {
	b := &branch{check: *c, done: make(chan struct{})}
	b.now, b.before, b.place = new(*c.now), new(*c.before), new(*c.place)
	b.place.revisions = traffic.CloneLists(c.place.revisions)
	b.reader = c.reader.Fork(b.place)
	b.out = Answer{SameTime: c.out.SameTime, Tentative: c.out.Tentative}
	ctx, b.cancel = context.WithCancel(ctx)
	go func() {
		defer close(b.done)
		b.err = step(&b.check, ctx)
	}()
	return b
}

// stop abandons a step that is still running.
func (b *branch) stop() {
	b.cancel()
	<-b.done
}

// join waits for a step, and adds its reasons.
func (c *check) join(b *branch) error {
	<-b.done
	c.add(b.out.Reasons...)
	c.addCompleteness(&b.out.Completeness)
	return b.err
}
