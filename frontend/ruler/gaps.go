package ruler

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/clewtrace/clew/storage"
)

// gaps collects the data that is missing from the query results of an evaluation, including those of the
// rules that it uses. It is carried in the context.
type gaps struct {
	mu    sync.Mutex
	first string
	// omission is the first promeval.Notes.Omission. Waiting does not mend it, so the rule is evaluated all the same.
	omission string
}

type gapsKey struct{}

func withGaps(ctx context.Context) (context.Context, *gaps) {
	g := &gaps{}
	return context.WithValue(ctx, gapsKey{}, g), g
}

// collectsGaps reports whether ctx comes from withGaps, as it does while a rule is evaluated.
func collectsGaps(ctx context.Context) bool { return ctx.Value(gapsKey{}) != nil }

// recordGap records a description of missing data. It ignores an empty description.
func recordGap(ctx context.Context, lacks string) {
	if g, ok := ctx.Value(gapsKey{}).(*gaps); ok {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.first == "" {
			g.first = lacks
		}
	}
}

// recordOmission is recordGap for gaps.omission.
func recordOmission(ctx context.Context, text string) {
	if g, ok := ctx.Value(gapsKey{}).(*gaps); ok {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.omission = cmp.Or(g.omission, text)
	}
}

// omitted describes the omission, or returns "" if there is none.
func (g *gaps) omitted() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.omission == "" {
		return ""
	}
	return "the answer leaves something out: " + g.omission
}

func (g *gaps) String() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.first
}

const replayingGap = "the WAL is still being replayed after a restart"

// describeGap describes the data that is missing from a result, or returns "" if the result is complete.
func describeGap(c *storage.Completeness) string {
	advice := ""
	if c.OutOfTime() || c.OverLimit() {
		advice = "; narrow the query, or shorten its window"
	}
	switch {
	case len(c.Failed) > 1:
		return fmt.Sprintf("%s (%s) and %d more could not be read", c.Failed[0].Name, c.Failed[0].Reason, len(c.Failed)-1) + advice
	case len(c.Failed) == 1:
		return fmt.Sprintf("%s (%s) could not be read", c.Failed[0].Name, c.Failed[0].Reason) + advice
	case !c.Complete():
		return replayingGap
	}
	return ""
}
