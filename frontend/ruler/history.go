package ruler

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/storage/retention"
)

const (
	// maxHistoryBytes bounds the history of a tenant, which is part of its state.
	maxHistoryBytes = 1 << 20
	// historyShare is the inverse of the share of ruler.history.max_alerts that one rule may use, so that a
	// flapping rule does not push out the others.
	historyShare = 5
)

// pastAlert is an alert that has fired and resolved. It is stored, so fields must keep their names and types.
type pastAlert struct {
	Owner               string // see ownerOf
	Labels              map[string]string
	Search              string // the parameters of the link to its traces
	FiredAt, ResolvedAt time.Time
	// Erased is set if a deletion has removed the labels and the link.
	Erased bool `cbor:",omitempty"`
	// Outcome is set if it may not have recovered.
	Outcome string `cbor:",omitempty"`
	// Behind is how far the machine's clock was behind the store's. isUndated is set until that is known.
	Behind    time.Duration `cbor:",omitempty"`
	isUndated bool
}

// agesFrom returns when the alert was resolved, by the later of both clocks.
func (p *pastAlert) agesFrom() time.Time { return p.ResolvedAt.Add(p.Behind) }

func (p *pastAlert) bytes() int {
	n := 128 + len(p.Owner) + len(p.Search)
	for name, value := range p.Labels {
		n += 8 + len(name) + len(value)
	}
	return n
}

const objectiveKeyPrefix = "objective "

// ownerOf returns the part of a key in state.Rules that names the objective, or the group and the rule. Unlike
// the key, it stays the same when the rule's labels change.
func ownerOf(key string) string {
	first, err := strconv.QuotedPrefix(strings.TrimPrefix(key, objectiveKeyPrefix))
	switch {
	case err != nil:
		return key
	case strings.HasPrefix(key, objectiveKeyPrefix):
		return objectiveKeyPrefix + first
	}
	second, _ := strconv.QuotedPrefix(strings.TrimPrefix(key[len(first):], " "))
	return first + " " + second
}

// searchOfLink returns the parameters of a link to the search page. The web app builds its own link from them,
// because ruler.external_url may not be the address that the browser uses.
func searchOfLink(link string) string {
	_, parameters, _ := strings.Cut(link, "/search?")
	return parameters
}

// addToHistory adds resolved alerts of a rule to the history, and enforces its size limits. stateMu is held.
func (w *worker) addToHistory(key string, resolved []alert) {
	if len(resolved) == 0 {
		return
	}
	history := slices.Clone(w.state.History)
	var current owners
	for _, a := range resolved {
		p := pastAlert{Owner: ownerOf(key), Labels: a.Labels, Search: searchOfLink(a.Link), FiredAt: a.firedAt(), ResolvedAt: time.Now(), isUndated: true}
		p.Outcome = (&receivers.Details{Annotations: a.Annotations}).Outcome()
		keep := true
		if a.Unconfirmed {
			if current == nil {
				current = w.rulesOf(w.id).byOwner()
			}
			p, keep = current.erase(p)
		}
		if keep {
			history = append(history, p)
		}
	}
	most := int(w.maxAlerts(w.state).Value())
	var kept []pastAlert
	size, perOwner := 0, map[string]int{}
	for _, p := range slices.Backward(history) {
		if len(kept) < most && perOwner[p.Owner] < max(1, most/historyShare) && size+p.bytes() <= maxHistoryBytes {
			kept, size = append(kept, p), size+p.bytes()
			perOwner[p.Owner]++
		}
	}
	slices.Reverse(kept)
	w.state.History = kept
}

// dateHistory sets Behind of the new alerts in the history. addToHistory cannot ask the store, because it holds stateMu.
func (w *worker) dateHistory(ctx context.Context) {
	if !slices.ContainsFunc(w.snapshot().History, func(p pastAlert) bool { return p.isUndated }) {
		return
	}
	behind, isKnown := w.o.Clock.Behind(ctx)
	if !isKnown {
		return
	}
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	w.state.History = slices.Clone(w.state.History)
	for i := range w.state.History {
		if p := &w.state.History[i]; p.isUndated {
			p.Behind = behind
			p.isUndated = false
		}
	}
}

// maxHistoryRetention is the highest value of ruler.history.retention.
const maxHistoryRetention = 366 * 24 * time.Hour

func (r *Ruler) sourceOf(key string, isDefault bool) retention.Source {
	return retention.SourceOf(!isDefault || r.o.Origin != nil && r.o.Origin(key) != "")
}

// maxAlerts returns the record of ruler.history.max_alerts in a state, after that key was configured.
func (r *Ruler) maxAlerts(s *state) retention.Limit {
	configured := r.cfg.History.MaxAlerts
	from := r.sourceOf("ruler.history.max_alerts", configured == DefaultConfig().History.MaxAlerts)
	return s.MaxAlerts.With(retention.Setting{Value: int64(configured), From: from}, time.Now().Round(0), r.o.RetentionDelay)
}

func (r *Ruler) historyRetention() *retention.OfEvents {
	configured := r.cfg.History.Retention
	from := r.sourceOf("ruler.history.retention", configured == DefaultConfig().History.Retention)
	return &retention.OfEvents{Key: "ruler.history.retention", Configured: retention.Setting{Value: int64(configured), From: from},
		Longest: maxHistoryRetention, Delay: r.o.RetentionDelay, Clock: r.o.Clock}
}

// historyStart returns the record of the retention after it was configured, and the time before which the resolved
// alerts of a state have expired.
func (r *Ruler) historyStart(ctx context.Context, s *state) (retention.Limit, time.Time) {
	var oldest time.Time
	for _, p := range s.History {
		if oldest.IsZero() || p.agesFrom().Before(oldest) {
			oldest = p.agesFrom()
		}
	}
	record, keep := r.historyRetention().Apply(ctx, s.Retention, oldest)
	return record, time.Now().Add(-keep)
}

// expireHistory removes the alerts whose retention has ended by both the machine's and the store's clock. s is a recent
// snapshot.
func (w *worker) expireHistory(ctx context.Context, s *state) {
	record, start := w.historyStart(ctx, s)
	if record != w.reportedRetention {
		w.historyRetention().Warn(w.log, record)
		w.reportedRetention = record
	}
	isExpired := func(p pastAlert) bool { return p.agesFrom().Before(start) }
	most := w.maxAlerts(s)
	if record == s.Retention && (len(s.History) == 0 || most == s.MaxAlerts && !slices.ContainsFunc(s.History, isExpired)) {
		return
	}
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	w.state.Retention = record
	w.state.MaxAlerts = most
	w.state.History = slices.DeleteFunc(slices.Clone(w.state.History), isExpired)
	signal(w.changed)
}
