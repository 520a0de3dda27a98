package ruler

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/notify/receivers"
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
	// Outcome is set if it may not have recovered. Earlier releases drop it.
	Outcome string `cbor:",omitempty"`
}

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
	limits, history := &w.cfg.History, w.state.History
	if len(resolved) == 0 {
		return
	}
	history = slices.Clone(history)
	var current owners
	for _, a := range resolved {
		p := pastAlert{Owner: ownerOf(key), Labels: a.Labels, Search: searchOfLink(a.Link), FiredAt: a.firedAt(), ResolvedAt: time.Now()}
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
	var kept []pastAlert
	size, perOwner := 0, map[string]int{}
	for _, p := range slices.Backward(history) {
		if len(kept) < limits.MaxAlerts && perOwner[p.Owner] < max(1, limits.MaxAlerts/historyShare) && size+p.bytes() <= maxHistoryBytes {
			kept, size = append(kept, p), size+p.bytes()
			perOwner[p.Owner]++
		}
	}
	slices.Reverse(kept)
	w.state.History = kept
}

// expireHistory removes the alerts whose retention has ended by both the machine's and the store's clock.
func (w *worker) expireHistory(ctx context.Context) {
	w.stateMu.Lock()
	history := w.state.History
	w.stateMu.Unlock()
	if len(history) == 0 || !w.cfg.History.expired(&history[0]) {
		return
	}
	before := time.Now().Add(-w.cfg.History.Retention).Add(-w.o.Clock.Lag(ctx))
	if !history[0].ResolvedAt.Before(before) {
		return
	}
	w.stateMu.Lock()
	defer w.stateMu.Unlock()
	w.state.History = slices.DeleteFunc(slices.Clone(w.state.History), func(p pastAlert) bool { return p.ResolvedAt.Before(before) })
	signal(w.changed)
}

func (c *HistoryConfig) expired(p *pastAlert) bool { return time.Since(p.ResolvedAt) > c.Retention }
