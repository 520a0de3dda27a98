package servicemap

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/rollups"
)

// Row describes the health of a service or of one of its operations.
type Row struct {
	Name string `json:"name"`
	// Kind is the span kind of an operation, in TraceQL syntax.
	Kind string `json:"kind,omitempty"`
	// Incoming is set if the calls are SERVER and CONSUMER spans. For a service without such spans, all
	// spans count as calls.
	Incoming bool `json:"incoming"`
	Health
	// Change is the largest change from the previous period, or nil if there is no significant change.
	Change *Change `json:"change,omitempty"`
	Lines  Lines   `json:"lines"`
	// LinesBefore is set if the previous period had calls.
	LinesBefore *Lines `json:"linesBefore,omitempty"`
}

// Lines are chart series with one value for each point of a Window. Errors are fractions of the calls.
type Lines struct {
	Rate   []Value `json:"rate"`
	Errors []Value `json:"errors"`
	P50    []Value `json:"p50"`
	P95    []Value `json:"p95"`
}

// Value is one point of a line. NaN means no value.
type Value float64

// MarshalJSON writes the four digits that a chart can show, or null.
func (v Value) MarshalJSON() ([]byte, error) {
	if math.IsNaN(float64(v)) {
		return []byte("null"), nil
	}
	return strconv.AppendFloat(nil, float64(v), 'g', 4, 64), nil
}

// Overview builds rows from the operation rollups of a window and the previous window. The rollups must be
// grouped by service and kind, and for Operations also by name.
type Overview struct {
	window  Window
	series  []rollups.Series
	first   rollups.Minute // of the first point of any series
	periods [2]Period
}

// NewOverview returns the overview of series that run from w.Before().From to w.To in steps of w.Step.
func NewOverview(w Window, series []rollups.Series) *Overview {
	o := &Overview{window: w, series: series, first: w.To}
	for i := range series {
		o.first = min(o.first, series[i].Points[0].Minute)
	}
	// Compute rates over the time since the first span. Otherwise every service would seem to have had
	// fewer calls before Clew was installed.
	o.periods[0].Length = w.since(o.first)
	if o.first < w.From {
		o.periods[1] = Period{Length: w.Before().since(o.first), Edges: series}
	}
	return o
}

func incoming(kind int32) bool {
	return kind == int32(ptrace.SpanKindServer) || kind == int32(ptrace.SpanKindConsumer)
}

// callsOf returns the series of one service that count as its calls, and whether they are incoming calls.
func callsOf(all []rollups.Series) (calls []rollups.Series, in bool) {
	for _, s := range all {
		if incoming(s.Kind) {
			calls = append(calls, s)
		}
	}
	if calls == nil {
		return all, false
	}
	return calls, true
}

// byService splits sorted series into one slice per service.
func byService(series []rollups.Series) (parts [][]rollups.Series) {
	for len(series) > 0 {
		n := 1
		for n < len(series) && series[n].Service == series[0].Service {
			n++
		}
		parts, series = append(parts, series[:n]), series[n:]
	}
	return parts
}

// Services returns a limited number of service rows, and the number that it omits. The rows with the
// largest changes come first, then those in trouble.
func (o *Overview) Services(most int) (rows []Row, omitted int) {
	var all []draft
	for _, part := range byService(o.series) {
		calls, in := callsOf(part)
		all = append(all, o.draft(Row{Name: part[0].Service, Incoming: in}, calls))
	}
	return o.finish(all, most)
}

var kindNames = [...]string{"unspecified", "internal", "server", "client", "producer", "consumer"}

func kindName(kind int32) string {
	if kind < 0 || int(kind) >= len(kindNames) {
		kind = 0
	}
	return kindNames[kind]
}

// Operations is like Services, but for the operations of one service.
func (o *Overview) Operations(most int) (rows []Row, omitted int) {
	var all []draft
	for i, s := range o.series {
		all = append(all, o.draft(Row{Name: s.Name, Kind: kindName(s.Kind), Incoming: incoming(s.Kind)}, o.series[i:i+1]))
	}
	return o.finish(all, most)
}

// draft is a row without its lines, which are computed only for the rows that are returned.
type draft struct {
	Row
	series []rollups.Series
}

func (o *Overview) draft(r Row, series []rollups.Series) draft {
	var c counts
	for i := range series {
		for j := range series[i].Points {
			if p := &series[i].Points[j]; p.Minute >= o.window.From {
				c[0].Add(p)
			} else {
				c[1].Add(p)
			}
		}
	}
	r.Health = healthOf(&c, o.periods)
	r.Change = changeOf(&c, &r.Health)
	if r.Change == nil {
		r.Change = changeOfRate(&c, &r.Health, o.periods)
	}
	return draft{r, series}
}

func (o *Overview) finish(all []draft, most int) (rows []Row, omitted int) {
	slices.SortStableFunc(all, func(a, b draft) int {
		return cmp.Or(cmp.Compare(b.Change.weight(), a.Change.weight()), cmp.Compare(len(b.Trouble), len(a.Trouble)), cmp.Compare(b.Now.Calls, a.Now.Calls))
	})
	rows = []Row{}
	for _, d := range all[:min(len(all), most)] {
		d.Lines = o.lines(o.window, d.series)
		if d.Before != nil {
			d.LinesBefore = new(o.lines(o.window.Before(), d.series))
		}
		rows = append(rows, d.Row)
	}
	return rows, len(all) - len(rows)
}

func (o *Overview) lines(w Window, series []rollups.Series) (l Lines) {
	points := make([]rollups.Point, w.Points())
	for i := range series {
		for j := range series[i].Points {
			if p := &series[i].Points[j]; p.Minute >= w.From && p.Minute < w.To {
				points[uint32(p.Minute-w.From)/w.Step].Add(p)
			}
		}
	}
	none := Value(math.NaN())
	for i := range points {
		at := w.From + rollups.Minute(uint32(i)*w.Step)
		length := time.Duration(w.Step) * time.Minute
		f := figuresOf(&points[i], length)
		rate, errors, p50, p95 := Value(f.Rate), none, none, none
		// An unfinished point would look like a drop in the rate.
		if at < o.first || at.Time().Add(length).After(w.Now) {
			rate = none
		}
		if f.Calls > 0 {
			errors, p50, p95 = Value(f.Errors)/Value(f.Calls), Value(f.P50), Value(f.P95)
		}
		l.Rate, l.Errors, l.P50, l.P95 = append(l.Rate, rate), append(l.Errors, errors), append(l.P50, p50), append(l.P95, p95)
	}
	return l
}
