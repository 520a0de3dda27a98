package errorgroups

import (
	"cmp"
	"encoding/hex"
	"math"
	"slices"
	"strings"
)

// Group holds the errors of one Kind. Times are span start times in Unix milliseconds.
type Group struct {
	ID string `json:"id"`
	Kind
	// Count is the number of spans, each by its weight. A span with the same exception twice counts once.
	// Points breaks Count down by step.
	Count  int   `json:"count"`
	Points []int `json:"points"`
	// StoredCount is the number of stored spans. It is set only if some were sampled.
	StoredCount int   `json:"storedCount,omitempty"`
	First       int64 `json:"first"`
	Last        int64 `json:"last"`

	State State `json:"state"`
	// Since is when the group began or returned. Otherwise it equals First.
	Since int64 `json:"since"`
	// LastBefore is the last occurrence before Since, or 0 if there is none.
	LastBefore int64 `json:"lastBefore,omitempty"`

	// Services, Operations and Versions are sorted by descending count. They add up to less than Count if
	// there are more than maxShares entries, or if spans have no version.
	Services   []Share `json:"services"`
	Operations []Share `json:"operations"`
	Versions   []Share `json:"versions"`

	// Example is the newest error.
	Example Example `json:"example"`
	// Query is a TraceQL spanset that finds all errors of the group. It may also find similar errors.
	Query string `json:"query"`

	// Until applyWeights, Count and Points count stored spans, which are the evidence for State. These
	// fields hold what weights add to them.
	extra       float64
	extraPoints [maxPoints]float64
}

// Share counts a group's errors in one service, or in one operation or version of a service.
type Share struct {
	Service string `json:"service"`
	Name    string `json:"name,omitempty"`
	Count   int    `json:"count"`
	First   int64  `json:"first"`
	Last    int64  `json:"last"`

	extra float64 // as in Group
}

// Example is one error of a group.
type Example struct {
	Trace   string `json:"trace"`
	Span    string `json:"span"`
	Message string `json:"message,omitempty"`
	Stack   string `json:"stack,omitempty"`
}

const (
	maxShares = 50
	// These constants limit the bytes of an example's message and stack trace.
	maxMessage, maxStack = 1000, 8 << 10
)

func (g *Group) add(o *occurrence, point int, stacks bool) {
	at := int64(o.start / 1e6)
	if g.Count == 0 || at > g.Last {
		g.Last, g.Example = at, Example{Trace: hex.EncodeToString(o.trace[:]), Span: hex.EncodeToString(o.id[:]), Message: clip(o.message, maxMessage)}
		if stacks {
			g.Example.Stack = shortened(o.stack)
		}
	}
	if g.Count == 0 || at < g.First {
		g.First = at
	}
	g.Count++
	g.Points[point]++
	g.extra += o.extra
	g.extraPoints[point] += o.extra
	g.Services = addShare(g.Services, Share{o.service, "", 1, at, at, o.extra})
	g.Operations = addShare(g.Operations, Share{o.service, o.operation, 1, at, at, o.extra})
	if o.version != "" {
		g.Versions = addShare(g.Versions, Share{o.service, o.version, 1, at, at, o.extra})
	}
}

// shortened leaves out the middle of a long stack trace: languages differ in which end matters.
func shortened(stack string) string {
	if len(stack) > maxStack {
		head, tail := stack[:maxStack*5/8], stack[len(stack)-maxStack*3/8:]
		stack = head[:strings.LastIndexByte(head, '\n')+1] + "… (the trace has the rest)\n" + tail[strings.IndexByte(tail, '\n')+1:]
	}
	return strings.Clone(stack)
}

func addShare(all []Share, s Share) []Share {
	if len(s.Service) > maxText || len(s.Name) > maxText {
		s.Service, s.Name = clip(s.Service, maxText), clip(s.Name, maxText)
	}
	for i := range all {
		if o := &all[i]; o.Service == s.Service && o.Name == s.Name {
			o.Count, o.First, o.Last = o.Count+s.Count, min(o.First, s.First), max(o.Last, s.Last)
			o.extra += s.extra
			return all
		}
	}
	if len(all) == maxShares {
		return all
	}
	s.Service, s.Name = strings.Clone(s.Service), strings.Clone(s.Name)
	return append(all, s)
}

// absorb adds the errors of o to g. The two groups must have no span in common.
func (g *Group) absorb(o *Group) {
	if o.Last > g.Last {
		g.Last, g.Example = o.Last, o.Example
	}
	g.Count, g.First = g.Count+o.Count, min(g.First, o.First)
	g.extra += o.extra
	for i, n := range o.Points {
		g.Points[i] += n
		g.extraPoints[i] += o.extraPoints[i]
	}
	for into, shares := range map[*[]Share][]Share{&g.Services: o.Services, &g.Operations: o.Operations, &g.Versions: o.Versions} {
		for _, s := range shares {
			*into = addShare(*into, s)
		}
	}
}

// weighted adds to a number of stored spans what their weights add.
func weighted(stored int, extra float64) int { return stored + int(min(math.Round(extra), 1<<62)) }

// applyWeights turns the numbers of stored spans into estimates of the spans before sampling.
func (g *Group) applyWeights() {
	if g.extra == 0 {
		return
	}
	g.StoredCount, g.Count = g.Count, weighted(g.Count, g.extra)
	for i, n := range g.Points {
		g.Points[i] = weighted(n, g.extraPoints[i])
	}
	for _, shares := range [][]Share{g.Services, g.Operations, g.Versions} {
		for i, s := range shares {
			shares[i].Count = weighted(s.Count, s.extra)
		}
	}
}

func (g *Group) sortShares() {
	for _, shares := range [][]Share{g.Services, g.Operations, g.Versions} {
		slices.SortFunc(shares, func(a, b Share) int {
			return cmp.Or(b.Count-a.Count, strings.Compare(a.Service, b.Service), strings.Compare(a.Name, b.Name))
		})
	}
}

// table holds the groups during counting. A group in the table includes every error of its Kind.
type table struct {
	groups   map[Kind]*Group
	messages map[Kind]int // how many groups a family has
}

// groupOf returns the group for an error, or nil if the table is full.
func (t *table) groupOf(k Kind, b *bounds, points int) *Group {
	if g := t.groups[k]; g != nil {
		return g
	}
	family := k.family()
	if k.hasMessage() && t.messages[family] >= b.messages {
		k = family
	}
	g := t.groups[k]
	if g == nil && len(t.groups) < b.groups {
		g = &Group{ID: k.id(), Kind: k, Points: make([]int, points), Versions: []Share{}}
		if t.groups[k] = g; k.hasMessage() {
			t.messages[family]++
		}
	}
	return g
}

// fold merges each message that occurred only once into its family's mixed group, if there is one. Such
// messages have their own groups only because they were read first.
func (t *table) fold() {
	for k, g := range t.groups {
		if mixed := t.groups[k.family()]; mixed != nil && k.hasMessage() && g.Count == 1 {
			mixed.absorb(g)
			delete(t.groups, k)
		}
	}
}
