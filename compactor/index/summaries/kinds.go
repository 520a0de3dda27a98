package summaries

import (
	"context"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/crossblock/corrections"
)

// kind says how the keeper treats some objects. The querier's code names and builds them, many in one run, because
// they share most of their reads.
type kind struct {
	// name is a corrections.Kind, or the beginning of several and a star.
	name string
	// local objects depend only on their block and the tenant's rules. Options.Summarize builds them, and
	// Options.Correct the others.
	local bool
	// maxBegun, unless it is 0, limits the visits that begin the same object and do not finish it. It is for objects
	// that may take longer than a visit, and would then keep every visit from ending.
	maxBegun int
	// clean reports whether an object of a live block is known to hold nothing that has left the other blocks.
	clean func(context.Context, *check, object) bool
}

// kinds is searched in order. A new summary of a block needs no entry, only its value in package offline.
var kinds = []kind{
	{name: "own-*", local: true, clean: goesWithItsBlock},
	{name: "day-*", maxBegun: 3, clean: isCurrentDay},
	// These count only spans of their own block.
	{name: string(corrections.Duplicates), clean: isCleanDelta(Redacted)},
	{name: string(corrections.Split), clean: isCleanSplit},
	// A span link may lead to a deleted trace from any block. The kinds of other releases get the same distrust.
	{name: "*", clean: isCleanDelta(Expired)},
}

func kindOf(n corrections.Name) *kind {
	return &kinds[slices.IndexFunc(kinds, func(k kind) bool {
		prefix, several := strings.CutSuffix(k.name, "*")
		return string(n.Kind) == k.name || several && strings.HasPrefix(string(n.Kind), prefix)
	})]
}

func goesWithItsBlock(context.Context, *check, object) bool { return true }

// isCurrentDay checks after any change. The summary of a day counts all of its blocks, so it outlives the first
// that expires by up to a day.
func isCurrentDay(ctx context.Context, c *check, o object) bool {
	return c.isCurrent(ctx, o.Name, scope{anchor: o.Block})
}

// isCleanSplit relies on the rewriting of every block with a fragment of a deleted trace. But a redacted attribute may
// be in only one fragment, and a query misses the trace if retention has removed the fragment that it would match.
func isCleanSplit(ctx context.Context, c *check, o object) bool {
	harmless := Matched
	if e := c.manifest.Block(o.Block); min(e.Committed, int64(corrections.PartOf(e).MinStart)) <= c.intactAfter+int64(neighborsBefore) {
		harmless = Deleted
	}
	return isCleanDelta(harmless)(ctx, c, o)
}

// isCleanDelta returns kind.clean for edge deltas in which no loss up to harmless can leave data. That decides for a
// segmented tenant, because one compactor would take hours to learn all of its current names.
func isCleanDelta(harmless Loss) func(context.Context, *check, object) bool {
	return func(ctx context.Context, c *check, o object) bool {
		if c.Segmented || c.Loss == Expired {
			return o.empty || c.Loss <= harmless
		}
		return c.isCurrent(ctx, o.Name, scope{})
	}
}
