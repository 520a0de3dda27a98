package ruler

import (
	"slices"
	"strconv"
	"strings"
	"time"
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

// addToHistory adds resolved alerts of a rule to the history, and enforces its limits. stateMu is held.
func (w *worker) addToHistory(key string, resolved []alert) {
	limits, history := &w.cfg.History, w.state.History
	if len(resolved) == 0 && (len(history) == 0 || !limits.expired(&history[0])) {
		return
	}
	history = slices.Clone(history)
	var current owners
	for _, a := range resolved {
		p, keep := pastAlert{Owner: ownerOf(key), Labels: a.Labels, Search: searchOfLink(a.Link), FiredAt: a.FiredAt, ResolvedAt: time.Now()}, true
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
		if len(kept) < limits.MaxAlerts && perOwner[p.Owner] < max(1, limits.MaxAlerts/historyShare) && size+p.bytes() <= maxHistoryBytes && !limits.expired(&p) {
			kept, size = append(kept, p), size+p.bytes()
			perOwner[p.Owner]++
		}
	}
	slices.Reverse(kept)
	w.state.History = kept
}

func (c *HistoryConfig) expired(p *pastAlert) bool { return time.Since(p.ResolvedAt) > c.Retention }
