package promeval

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// EstimatesInfo is what a result says about sampled spans. It does not make the result incomplete.
const EstimatesInfo = "the values are estimates: each sampled span counts for the spans that it stands for (limits.metrics.weighted)"

var foldedInfo = fmt.Sprintf("operation=%q is the sum of the rare operations of a service that has more than %d. The counts of that service's other operations are lower bounds. To merge operations that differ by an ID, add limits.metrics.operation_patterns",
	rollups.OtherOperations, rollups.MaxOperations)

var foldedPeersInfo = fmt.Sprintf("the client or server %q is the sum of the rare peers of a service that has more than %d. The counts of its other peers are lower bounds, and a rare one may have no series",
	rollups.OtherPeers, rollups.MaxPeers)

// environmentInfos explains the values of the label environment that no span has.
var environmentInfos = map[string]string{
	derived.OtherEnvironments: fmt.Sprintf("environment=%q is the sum of the rare environments where there are more than %d. The counts of the others are lower bounds. A selector that names one environment is exact",
		derived.OtherEnvironments, rollups.MaxEnvironments),
	derived.UnknownEnvironment: fmt.Sprintf("environment=%q counts spans that retention rules have removed, and whose rollups do not show the environment. The counts of the others are lower bounds",
		derived.UnknownEnvironment),
}

// essentialCaveats are those that other notes must not displace.
var essentialCaveats = []string{EstimatesInfo, foldedInfo, foldedPeersInfo, environmentInfos[derived.OtherEnvironments], environmentInfos[derived.UnknownEnvironment]}

// caveats collects what a reader must know about the values of a query. A recording rule is evaluated when a
// query reads it, so its caveats are also those of that query.
type caveats struct {
	outer *caveats // of the query that reads this one; may be nil

	mu       sync.Mutex
	texts    []string
	omission string
}

type caveatsKey struct{}

func newCaveats(ctx context.Context) *caveats {
	outer, _ := ctx.Value(caveatsKey{}).(*caveats)
	return &caveats{outer: outer}
}

func (c *caveats) add(text string) {
	for ; c != nil; c = c.outer {
		c.mu.Lock()
		if !slices.Contains(essentialCaveats, text) {
			addNote(&c.texts, text)
		} else if !slices.Contains(c.texts, text) {
			c.texts = append(c.texts, text)
		}
		c.mu.Unlock()
	}
}

// omit sets Notes.Omission.
func (c *caveats) omit(text string) {
	for ; c != nil; c = c.outer {
		c.mu.Lock()
		c.omission = cmp.Or(c.omission, text)
		c.mu.Unlock()
	}
}

// addOmission adds a caveat that is an omission too.
func (c *caveats) addOmission(text string) {
	c.add(text)
	c.omit(text)
}

// addTo returns the notes with the caveats.
func (c *caveats) addTo(n Notes) Notes {
	c.mu.Lock()
	defer c.mu.Unlock()
	n.Infos = append(n.Infos, c.texts...)
	n.Omission = c.omission
	return n
}
