package rollout

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/internal/wait"
)

// checksumAnnotation ties the StatefulSets to the controller of the same release revision. A controller
// thus never acts on half-applied manifests, and one whose successor cannot start rolls out nothing.
const checksumAnnotation = "clew.rollout/checksum"

// The pauses between two looks at the cluster.
const (
	busyPause = time.Second
	idlePause = 5 * time.Second
)

// api is the part of kube.Server that the controller uses.
type api interface {
	StatefulSet(ctx context.Context, namespace, name string) (*kube.StatefulSet, error)
	Promote(ctx context.Context, namespace string, set *kube.StatefulSet) error
	Pods(ctx context.Context, namespace, selector string) ([]*kube.Pod, error)
	DeletePod(ctx context.Context, namespace string, pod *kube.Pod) error
}

// controller decides from what it reads in each step, so it can be restarted at any time.
type controller struct {
	api                           api
	log                           *slog.Logger
	namespace, selector, checksum string
	sets                          []string
	minReady                      time.Duration
	started                       time.Time // each change of the checksum starts a new controller

	readySince time.Time // zero unless all ingesters were ready in the last step
	complete   bool
	state      atomic.Pointer[state]
}

// state is what /ready shows.
type state struct {
	complete bool
	text     string
}

func (c *controller) run(ctx context.Context) {
	for {
		text, err := c.step(ctx)
		if ctx.Err() != nil {
			return
		}
		level := slog.LevelInfo
		if err != nil {
			c.readySince = time.Time{}
			level, text = slog.LevelWarn, err.Error()
		}
		last := c.state.Swap(&state{c.complete, text})
		if last == nil || last.text != text {
			c.log.Log(ctx, level, text)
		}
		pause := busyPause
		if c.complete {
			pause = idlePause
		}
		if !wait.Sleep(ctx, pause) {
			return
		}
	}
}

// step changes at most one object, and says what it did or waits for.
func (c *controller) step(ctx context.Context) (string, error) {
	var sets []*kube.StatefulSet
	for _, name := range c.sets {
		set, err := c.api.StatefulSet(ctx, c.namespace, name)
		if err != nil {
			return "", err
		}
		if set.Metadata.Annotations[checksumAnnotation] != c.checksum {
			c.complete, c.readySince = false, time.Time{}
			return fmt.Sprintf("waiting: the StatefulSet %s is from another revision of the release than this controller", name), nil
		}
		if set.Status.ObservedGeneration < set.Metadata.Generation {
			c.readySince = time.Time{}
			return fmt.Sprintf("waiting until Kubernetes has seen the change of %s", name), nil
		}
		sets = append(sets, set)
	}
	pods, err := c.api.Pods(ctx, c.namespace, c.selector)
	if err != nil {
		return "", err
	}
	all := newFleet(sets, pods, c.started)
	down, next := all.firstDown(), all.nextOutdated()
	switch {
	case down != "":
		c.readySince = time.Time{}
	case c.readySince.IsZero():
		c.readySince = time.Now()
	}
	failed := all.nextFailed()
	// An ingester that fails after the rollout does not reopen it.
	c.complete = next == nil && failed == nil && (c.complete || down == "")
	switch {
	case c.complete:
		return "all ingesters are up to date", nil
	case failed != nil:
		return c.replace(ctx, failed)
	case down != "":
		return "waiting: " + down, nil
	case time.Since(c.readySince) < c.minReady:
		return fmt.Sprintf("waiting until all ingesters have been ready for %s", c.minReady), nil
	}
	return c.replace(ctx, next)
}

// replace deletes a pod, but first makes sure in a step of its own that its successor will be up to date.
func (c *controller) replace(ctx context.Context, m *member) (string, error) {
	if !m.promoted() {
		return "updating " + m.set.Metadata.Name, c.api.Promote(ctx, c.namespace, m.set)
	}
	c.readySince = time.Time{}
	return "replacing " + m.name, c.api.DeletePod(ctx, c.namespace, m.pod)
}
