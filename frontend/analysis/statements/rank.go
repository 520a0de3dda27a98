package statements

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// Statement is the calls that have the same normalised text.
type Statement struct {
	// ID depends only on the text.
	ID   string  `json:"id"`
	Text string  `json:"text"`
	Now  Figures `json:"now"`
	// Wait is set if all its calls wait for work. The durations of such calls are in no figure.
	Wait bool `json:"wait,omitempty"`
	// Share is the statement's part of the total time of all statements.
	Share float64 `json:"share"`
	// Before is nil if the previous period had no such calls, or was not compared.
	Before *Figures `json:"before,omitempty"`
	// Change is the factor by which the total time per second has changed. It is set with Before.
	Change *float64 `json:"change,omitempty"`
	New    bool     `json:"new,omitempty"`
	// Endpoints has the 10 with the most total time. OmittedEndpoints is the number of the others.
	Endpoints        []Endpoint `json:"endpoints"`
	OmittedEndpoints int        `json:"omittedEndpoints,omitempty"`
	// Examples are from the previous period if the current one has no calls.
	Examples []Example `json:"examples"`
	// Line has the total time of equal parts of the current period.
	Line []servicemap.Value `json:"line,omitempty"`
}

// Figures are statistics of calls, or of the lag of messages. Sampled spans count by their weights.
type Figures struct {
	Calls  uint64  `json:"calls"`
	Errors uint64  `json:"errors"`
	Rate   float64 `json:"rate"` // calls per second
	Total  float64 `json:"total"`
	Mean   float64 `json:"mean"`
	P50    float64 `json:"p50"`
	P95    float64 `json:"p95"`
	P99    float64 `json:"p99"`
	Max    float64 `json:"max"`
	// EstimatedFrom is the number of spans behind the figures. It is set only if they are estimates.
	EstimatedFrom int `json:"estimatedFrom,omitempty"`
}

// Endpoint is an operation of a service, with the calls of one statement that it has caused.
type Endpoint struct {
	Service          string  `json:"service"`
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	// Operation and Kind are empty for calls that have no entry span above them.
	Operation string  `json:"operation,omitempty"`
	Kind      string  `json:"kind,omitempty"`
	Calls     uint64  `json:"calls"`
	Total     float64 `json:"total"`
	// Example is the slowest of these calls.
	Example Example `json:"example"`
}

// Example is one span.
type Example struct {
	// Is says why it was chosen: slowest, slow, typical or failed.
	Is       string  `json:"is" enum:"slowest,slow,typical,failed"`
	TraceID  string  `json:"traceId"`
	SpanID   string  `json:"spanId"`
	Start    int64   `json:"start"`
	Duration float64 `json:"duration"`
}

// Omitted sums the statements that are not listed.
type Omitted struct {
	Statements int     `json:"statements"`
	Calls      uint64  `json:"calls"`
	Total      float64 `json:"total"`
	Share      float64 `json:"share"`
}

const (
	maxEndpoints = 10
	// manyCalls is the number of sampled calls whose absence from the previous period is not chance.
	manyCalls = 20
)

// group has the calls of one statement, sorted by duration.
type group struct {
	text            *text
	current, before []*call
	total, earlier  float64
}

// rank fills in the statements of the answer.
func (f *finder) rank(c *calls) {
	if c.isBiased(c.list) {
		f.report("The numbers may be far off: the calls are sampled by their span IDs, which are not random. Choose a shorter time range, or raise frontend.max_statement_spans.")
	}
	groups, all := f.groups(c), 0.0
	for _, g := range groups {
		f.out.Spans, all = f.out.Spans+len(g.current), all+g.total
		if g.text == c.texts.other {
			f.report("There are too many distinct statements, so some are counted together as %s.", g.text.shown)
		}
	}
	share := func(total float64) float64 { return rounded(total / max(all, math.SmallestNonzeroFloat64)) }
	if f.out.OneIn = c.Reported(); f.rowGroups.applied {
		f.out.OneIn = math.Round(c.OneIn() * f.rowGroups.oneIn)
	}
	f.out.OneIn = max(f.out.OneIn, c.summarizedOneIn)
	if wanted := strings.ToLower(f.Contains); wanted != "" {
		groups = slices.DeleteFunc(groups, func(g *group) bool { return !g.contains(wanted) })
	}
	listed := min(len(groups), f.Limit)
	keepWaits(groups, listed)
	for _, g := range groups[:listed] {
		s := f.describe(g)
		s.Share = share(g.total)
		f.out.Statements = append(f.out.Statements, s)
	}
	var rest Omitted
	var calls float64
	for _, g := range groups[listed:] {
		weight, _ := sums(g.current)
		rest.Statements, rest.Total, calls = rest.Statements+min(len(g.current), 1), rest.Total+g.total, calls+weight
	}
	if rest.Statements > 0 {
		f.out.Omitted = &Omitted{rest.Statements, whole(calls), rounded(rest.Total), share(rest.Total)}
	}
}

// groups returns the statements by descending total time. It multiplies the weights of the calls by those of
// the sample.
func (f *finder) groups(c *calls) (groups []*group) {
	c.list = append(c.list, c.summarized...)
	slices.SortFunc(c.list, byDuration)
	folded, byText := c.texts.foldNames(), map[*text]*group{}
	for i := range c.list {
		o := &c.list[i]
		if o.endpoint == nil && !f.out.Compared {
			continue
		}
		t := cmp.Or(folded[o.statement], o.statement)
		g := byText[t]
		if g == nil {
			g = &group{text: t}
			byText[t], groups = g, append(groups, g)
		}
		if o.weight = c.weight(o); o.endpoint != nil {
			g.current = append(g.current, o)
			g.total += o.spent()
		} else {
			g.before = append(g.before, o)
			g.earlier += o.spent()
		}
	}
	slices.SortFunc(groups, func(a, b *group) int {
		return cmp.Or(cmp.Compare(b.total, a.total), len(b.current)-len(a.current), cmp.Compare(b.earlier, a.earlier), strings.Compare(a.text.shown, b.text.shown), cmp.Compare(a.text.id, b.text.id))
	})
	return groups
}

// contains reports whether the statement or one of its endpoints has a text, which is in lower case.
func (g *group) contains(wanted string) bool {
	has := func(text string) bool { return strings.Contains(strings.ToLower(text), wanted) }
	inEndpoint := func(part []*call) bool { return has(part[0].endpoint.service.Name + " " + part[0].endpoint.operation) }
	return has(g.text.shown) || slices.ContainsFunc(byEndpoint(g.current), inEndpoint)
}

func byDuration(a, b call) int {
	if a.duration != b.duration {
		return cmp.Compare(a.duration, b.duration)
	}
	return cmp.Or(cmp.Compare(a.start, b.start), slices.Compare(a.trace[:], b.trace[:]), slices.Compare(a.span[:], b.span[:]))
}

func (c *call) seconds() float64 { return float64(c.duration) / 1e9 }

func (c *call) example(is string) Example {
	return Example{is, hex.EncodeToString(c.trace[:]), hex.EncodeToString(c.span[:]), int64(c.start / 1e6), c.seconds()}
}

func (f *finder) describe(g *group) *Statement {
	s := &Statement{ID: fmt.Sprintf("%016x", g.text.id), Text: g.text.shown, Now: figuresOf(g.current, f.elapsed(f.Current))}
	s.Wait = g.isWait()
	if len(g.before) > 0 {
		s.Before = new(figuresOf(g.before, f.elapsed(f.Before)))
		if g.earlier > 0 {
			s.Change = new(rounded(g.total / f.elapsed(f.Current) / (g.earlier / f.elapsed(f.Before))))
		}
	} else {
		s.New = f.out.Compared && (s.Now.EstimatedFrom == 0 && f.out.OneIn == 0 || len(g.current) >= manyCalls)
	}
	s.Endpoints, s.OmittedEndpoints = endpointsOf(g.current)
	if s.Examples = examplesOf(g.current); len(g.current) == 0 {
		s.Examples = examplesOf(g.before)
	}
	if f.Lines {
		step, _ := f.step()
		for i, part := range f.byStep(g.current) {
			_, total := sums(part)
			if (time.Duration(i+1) * step).Seconds() > f.elapsed(f.Current) { // a shorter part would look like a drop
				total = math.NaN()
			}
			s.Line = append(s.Line, servicemap.Value(total))
		}
	}
	return s
}

// byStep divides calls of the current period among the points of a line, and keeps their order.
func (f *finder) byStep(list []*call) [][]*call {
	step, points := f.step()
	parts := make([][]*call, points)
	for _, c := range list {
		at := (c.start - uint64(f.Current.From.UnixNano())) / uint64(step)
		parts[at] = append(parts[at], c)
	}
	return parts
}

func sums(list []*call) (calls, seconds float64) {
	for _, c := range list {
		calls += c.weight
		seconds += c.spent()
	}
	return calls, seconds
}

// quantile returns the first call that a share q of the sorted calls do not exceed.
func quantile(sorted []*call, q float64) *call {
	calls, _ := sums(sorted)
	rank := rollups.Rank(q, calls)
	for _, c := range sorted {
		if rank -= c.weight; rank <= 0 {
			return c
		}
	}
	return sorted[len(sorted)-1]
}

func figuresOf(sorted []*call, seconds float64) Figures {
	if len(sorted) == 0 {
		return Figures{}
	}
	calls, total := sums(sorted)
	f := Figures{Calls: whole(calls), Rate: rounded(calls / seconds), Total: rounded(total)}
	if timed := withoutWaits(sorted); len(timed) > 0 {
		weight, _ := sums(timed)
		f.Mean = rounded(total / weight)
		f.P50 = quantile(timed, .5).seconds()
		f.P95 = quantile(timed, .95).seconds()
		f.P99 = quantile(timed, .99).seconds()
		f.Max = timed[len(timed)-1].seconds()
	}
	var errors float64
	for _, c := range sorted {
		if c.failed {
			errors += c.weight
		}
	}
	if f.Errors = whole(errors); calls > float64(len(sorted)) {
		f.EstimatedFrom = len(sorted)
	}
	return f
}

func examplesOf(sorted []*call) []Example {
	if len(sorted) == 0 {
		return []Example{}
	}
	slowest, failed := sorted[len(sorted)-1], (*call)(nil)
	out := []Example{slowest.example("slowest")}
	if typical := quantile(sorted, .5); typical != slowest {
		out = append(out, typical.example("typical"))
	}
	for _, c := range sorted {
		if c.failed && (failed == nil || c.start > failed.start) {
			failed = c
		}
	}
	if failed != nil {
		out = append(out, failed.example("failed"))
	}
	return out
}

// byEndpoint divides calls among their endpoints, and keeps their order.
func byEndpoint(list []*call) (parts [][]*call) {
	at := map[*endpoint]int{}
	for _, c := range list {
		if _, known := at[c.endpoint]; !known {
			at[c.endpoint], parts = len(parts), append(parts, nil)
		}
		parts[at[c.endpoint]] = append(parts[at[c.endpoint]], c)
	}
	return parts
}

func endpointsOf(sorted []*call) (listed []Endpoint, omitted int) {
	all := []Endpoint{}
	for _, part := range byEndpoint(sorted) {
		e := part[0].endpoint
		calls, total := sums(part)
		out := Endpoint{e.service.Name, e.service.Qualifier(), e.operation, "", whole(calls), rounded(total), part[len(part)-1].example("slowest")}
		if e.known {
			out.Kind = traffic.KindName(e.kind)
		}
		all = append(all, out)
	}
	slices.SortStableFunc(all, func(a, b Endpoint) int { return cmp.Compare(b.Total, a.Total) })
	n := min(len(all), maxEndpoints)
	return all[:n], len(all) - n
}

// whole rounds a weighted count to an integer that a 64-bit client can read.
func whole(count float64) uint64 { return uint64(min(math.Round(count), 1<<62)) }

// rounded rounds to nine decimals, which is nanoseconds for a duration.
func rounded(x float64) float64 { return math.Round(x*1e9) / 1e9 }
