package errorcount

import (
	"math"
	"strings"

	"github.com/clewtrace/clew/internal/engine/errorkind"
)

// Group holds the errors of one kind. Times are span start times in Unix milliseconds.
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

	// State compares the group with the lookback period.
	State State `json:"state" enum:"new,returned,ongoing,unknown"`
	// Since is when the group began or returned. Otherwise it equals First.
	Since int64 `json:"since"`
	// LastBefore is the last occurrence before Since, or 0 if there is none.
	LastBefore int64 `json:"lastBefore,omitempty"`

	// Services, Operations and Versions have the largest shares, by descending count. They add up to less than
	// Count if there are more than maxShares, or if spans have no version.
	Services   []Share `json:"services"`
	Operations []Share `json:"operations"`
	Versions   []Share `json:"versions"`

	// EchoOf has the parts of Count that arose elsewhere, the largest first. The rest arose in the group's own
	// spans. If it is an estimate, EchoSample is the number of stored spans whose traces were read for it.
	//
	// Package errorgroups sets both.
	EchoOf     []Origin `json:"echoOf,omitempty"`
	EchoSample int      `json:"echoSample,omitempty"`

	// Logged is set if some of the group's spans have exceptions from log records.
	//
	// Package errorgroups sets it.
	Logged bool `json:"logged,omitempty" cbor:"-"`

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
	// shareAt has the index of each share in its list. lacksShares is set once one was refused.
	shareAt     map[shareKey]int
	lacksShares bool
}

// State says how a group compares with the time before. Package errorgroups sets it.
type State string

// Origin counts the errors of a group that only repeat a failure below them in their traces.
type Origin struct {
	// Group is the ID of that failure's group, and Service is where most of it arose.
	Group   string `json:"group"`
	Service string `json:"service"`
	Count   int    `json:"count"`
	// Refused is set if the origin is no error, but among the groups of refused spans.
	Refused bool `json:"refused,omitempty"`
}

// Example is one error of a group.
type Example struct {
	Trace   string `json:"trace"`
	Span    string `json:"span"`
	Message string `json:"message,omitempty"`
	Stack   string `json:"stack,omitempty"`
}

// These constants limit the bytes of an example's message and stack trace.
const maxMessage, maxStack = 1000, 8 << 10

// add adds the errors of one cell of a List. See addShare for room.
func (g *Group) add(at *site, s Share, room *int) {
	if g.Count == 0 || s.First < g.First {
		g.First = s.First
	}
	g.Count, g.Extra, g.Last = g.Count+s.Count, g.Extra+s.Extra, max(g.Last, s.Last)
	s.Service = at.service
	g.addShare(serviceShares, s, room)
	s.Name = at.operation
	g.addShare(operationShares, s, room)
	if s.Name = at.version; s.Name != "" {
		g.addShare(versionShares, s, room)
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

// absorb adds the errors of o to g. The two groups must have no span in common.
func (g *Group) absorb(o *Group, room *int) {
	g.offer(o.newest)
	g.Code = max(g.Code, o.Code)
	g.Count, g.First, g.Last = g.Count+o.Count, min(g.First, o.First), max(g.Last, o.Last)
	g.Extra += o.Extra
	for i, n := range o.Points {
		g.Points[i] += n
	}
	for i, extra := range o.ExtraPoints {
		g.addExtra(i, extra)
	}
	g.addShares(o, room)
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
	g.sortShares(func(s Share) int { return s.Count })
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
