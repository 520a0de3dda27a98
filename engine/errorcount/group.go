package errorcount

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/engine/errorkind"
)

// Group holds the errors of one Kind. Times are span start times in Unix milliseconds.
type Group struct {
	ID string `json:"id"`
	errorkind.Kind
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

	// Where is the TraceQL condition for the Kind.
	Where string `json:"-" cbor:"where"`
	// Until Finish, Count and Points count stored spans, which are the evidence for State. These fields hold
	// what weights add to them. ExtraPoints is nil if they add nothing.
	Extra       float64   `json:"-" cbor:"extra"`
	ExtraPoints []float64 `json:"-" cbor:"extraPoints"`

	newest *example
}

// State says how a group compares with the time before. Package errorgroups sets it.
type State string

// Share counts a group's errors in one service, or in one operation or version of a service.
type Share struct {
	Service string `json:"service"`
	Name    string `json:"name,omitempty"`
	Count   int    `json:"count"`
	First   int64  `json:"first"`
	Last    int64  `json:"last"`

	Extra float64 `json:"-" cbor:"extra"` // as in Group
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

// add adds the errors of one cell of a List.
func (g *Group) add(at *site, s Share) {
	if g.Count == 0 || s.First < g.First {
		g.First = s.First
	}
	g.Count, g.Extra, g.Last = g.Count+s.Count, g.Extra+s.Extra, max(g.Last, s.Last)
	s.Service = at.service
	g.Services = addShare(g.Services, s)
	s.Name = at.operation
	g.Operations = addShare(g.Operations, s)
	if s.Name = at.version; s.Name != "" {
		g.Versions = addShare(g.Versions, s)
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

func addShare(all []Share, s Share) []Share { return addShareUpTo(all, s, maxShares) }

// addShareUpTo adds a share to a list, unless it is new and the list has the given length.
func addShareUpTo(all []Share, s Share, most int) []Share {
	for i := range all {
		if o := &all[i]; o.Service == s.Service && o.Name == s.Name {
			o.Count, o.First, o.Last = o.Count+s.Count, min(o.First, s.First), max(o.Last, s.Last)
			o.Extra += s.Extra
			return all
		}
	}
	if len(all) == most {
		return all
	}
	return append(all, s)
}

// absorb adds the errors of o to g. The two groups must have no span in common.
func (g *Group) absorb(o *Group) {
	g.offer(o.newest)
	g.Count, g.First, g.Last = g.Count+o.Count, min(g.First, o.First), max(g.Last, o.Last)
	g.Extra += o.Extra
	for i, n := range o.Points {
		g.Points[i] += n
	}
	for i, extra := range o.ExtraPoints {
		g.addExtra(i, extra)
	}
	for into, shares := range map[*[]Share][]Share{&g.Services: o.Services, &g.Operations: o.Operations, &g.Versions: o.Versions} {
		for _, s := range shares {
			*into = addShare(*into, s)
		}
	}
}

// offer makes e the example if it is newer.
func (g *Group) offer(e *example) {
	if g.newest == nil || e.isNewerThan(g.newest) {
		g.newest = e
	}
}

func (g *Group) addExtra(point int, extra float64) {
	if g.ExtraPoints == nil {
		g.ExtraPoints = make([]float64, len(g.Points))
	}
	g.ExtraPoints[point] += extra
}

// Finish applies the weights and sorts the shares.
func (g *Group) Finish() {
	g.applyWeights()
	g.sortShares()
}

// Weighted adds to a number of stored spans what their weights add.
func Weighted(stored int, extra float64) int { return stored + int(min(math.Round(extra), 1<<62)) }

// applyWeights turns the numbers of stored spans into estimates of the spans before sampling.
func (g *Group) applyWeights() {
	if g.Extra == 0 {
		return
	}
	g.StoredCount, g.Count = g.Count, Weighted(g.Count, g.Extra)
	for i, extra := range g.ExtraPoints {
		g.Points[i] = Weighted(g.Points[i], extra)
	}
	for _, shares := range [][]Share{g.Services, g.Operations, g.Versions} {
		for i, s := range shares {
			shares[i].Count = Weighted(s.Count, s.Extra)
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
