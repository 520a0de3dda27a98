package vanished

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Times are whole hours, for which blocks have the smallest rollups.
const (
	hour rollups.Minute = 60
	// longSilence is how long a name must have had no calls. A weekly job has some within that time.
	longSilence = 8 * 24 * hour
	// shortestHistory replaces longSilence for a name that no stored span has. It covers every time of the day.
	shortestHistory = 25 * hour
	// longestPiece bounds the time range of a request, and maxAnswerBytes the memory of its answer.
	longestPiece   = 24 * hour
	maxAnswerBytes = 32 << 20

	// MaxNames is how many names a Watch follows. It ignores the others.
	MaxNames = 1000
)

// Source answers requests for one tenant. It fails instead of giving an incomplete answer.
type Source func(context.Context, *rollups.Request) (*rollups.Answer, error)

// Watch follows the calls of some names. It is not safe for concurrent use.
type Watch struct {
	names map[Name]*history
	// The hours in [from, to) were read. Those before the last two were read only for the names without calls.
	from, to rollups.Minute
	// complete is set if there is no reason to read older hours.
	complete bool
	piece    rollups.Minute // how much to read next
	rules    string         // by which the querier has counted
}

// history is what a Watch has read about a name.
type history struct {
	calls, serviceCalls period
	// prepared is set for a peer that spans with a stage name.
	prepared  bool
	successor successor
}

// period is the first and the last hour with calls. It is zero without calls.
type period struct{ first, last rollups.Minute }

func (p period) union(o period) period {
	if p.last == 0 || o.last == 0 {
		return cmp.Or(p, o)
	}
	return period{min(p.first, o.first), max(p.last, o.last)}
}

// NewWatch returns a Watch that has read nothing.
func NewWatch(names []Name) *Watch {
	w := &Watch{names: map[Name]*history{}}
	for _, n := range names {
		if len(w.names) < MaxNames {
			w.names[n] = &history{}
		}
	}
	return w
}

// Names returns the names that it follows.
func (w *Watch) Names() []Name { return slices.Collect(maps.Keys(w.names)) }

// restart forgets what was read.
func (w *Watch) restart(at rollups.Minute) {
	for _, h := range w.names {
		*h = history{}
	}
	w.from, w.to, w.complete, w.piece = at, at, false, hour
}

var (
	errOtherRules = errors.New("the tenant's rules for operations have changed")
	errRemoved    = errors.New("retention rules have removed spans whose rollups have other names")
)

// Update reads the current and the previous hour. It then reads older hours for the names that have had no calls, for
// as long as more returns true. done reports that every name has a verdict. Unless Update is called at least once
// an hour, it starts over. rules are the tenant's.
func (w *Watch) Update(ctx context.Context, src Source, rules *derived.Rules, now rollups.Minute, more func() bool) (done bool, err error) {
	current := now - now%hour
	if w.to < current || w.to > current+hour {
		w.restart(current - hour)
	}
	r := reading{w, src, rules}
	err = r.read(ctx, w.Names(), current-hour, current+hour)
	if errors.Is(err, errOtherRules) { // they apply to the past too
		w.restart(current - hour)
		err = r.read(ctx, w.Names(), current-hour, current+hour)
	}
	if err != nil {
		return false, err
	}
	w.to = current + hour
	for !w.complete && more() {
		if err := r.lookBack(ctx, current-longSilence); err != nil {
			return false, err
		}
	}
	return w.complete, nil
}

// lookBack reads the next piece of the past. Pieces start small, because blocks that were written under other
// rules must be scanned.
func (r reading) lookBack(ctx context.Context, oldest rollups.Minute) error {
	var silent []Name
	for n, h := range r.names {
		if h.calls.last == 0 {
			silent = append(silent, n)
		}
	}
	if len(silent) == 0 || r.from <= oldest {
		r.complete = true
		return nil
	}
	from := max(oldest, r.from-r.piece)
	err := r.read(ctx, silent, from, r.from)
	switch {
	case err == nil:
		r.from, r.piece = from, min(2*r.piece, longestPiece)
	case errors.Is(err, errOtherRules):
		r.restart(0) // and so does the next update
	case errors.Is(err, errRemoved) && r.piece == hour: // the names before that hour say nothing about today's
		r.complete, err = true, nil
	case errors.Is(err, errRemoved):
		r.piece, err = hour, nil
	default:
		r.piece = hour
	}
	return err
}

// Warning returns the warning for a name, or "" if there is no reason for one. known is false until Update has
// read enough.
func (w *Watch) Warning(n Name) (text string, known bool) {
	h := w.names[n]
	switch {
	case h == nil:
		return "", true
	case h.calls.last == 0 && !w.complete:
		return "", false
	case !h.isVanished():
		return "", true
	}
	since := h.serviceCalls.first
	if h.calls.last != 0 {
		since = h.calls.last + hour
	}
	return describe(n, h, since.Time()), true
}

// earlierRelease is a result of NamedBy.
const earlierRelease = "an earlier release"

// NamedBy returns the ID of the rules by which a name last had calls. before is its previous result, also that of another
// Watch. The result is "" once the calls have ended under the same rules. So a name that has both a warning and a result
// was renamed.
func (w *Watch) NamedBy(n Name, before string) string {
	switch h := w.names[n]; {
	case h == nil:
		return ""
	case h.calls.last != 0 && !h.isVanished():
		return w.rules
	case h.calls.last == 0 && h.successor.hadName:
		return earlierRelease
	case h.calls.last != 0, before == w.rules && w.complete && h.isVanished():
		return ""
	}
	return before
}

// isVanished counts only the time in which the service had calls, because a service that is down is another matter.
func (h *history) isVanished() bool {
	if h.calls.last != 0 {
		return h.serviceCalls.last > h.calls.last+longSilence
	}
	isExplained := h.prepared || h.successor.operation != ""
	return isExplained || h.serviceCalls.last >= h.serviceCalls.first+shortestHistory
}

func describe(n Name, h *history, since time.Time) string {
	service := "the tenant"
	if n.Service != "" {
		service = fmt.Sprintf("the service %.200q", n.Service)
	}
	problem := fmt.Sprintf("the %s %.200q has had no calls since %s or earlier, although %s has had calls",
		n.Kind, n.Value, since.UTC().Format("2006-01-02 15:04 UTC"), service)
	switch {
	case h.successor.operation != "":
		return fmt.Sprintf("%s: it is probably named %q now, so change the rule", problem, h.successor.operation)
	case h.prepared:
		return problem + ": only spans that prepare a call name it, such as DNS lookups and connects, and those are not calls. Change the rule to the peer that the calls name"
	}
	return problem + ": check whether it was renamed or removed, and change the rule"
}
