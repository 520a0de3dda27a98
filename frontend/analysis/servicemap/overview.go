package servicemap

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Row describes the health of a service or of one of its operations. The calls of a service are its requests.
type Row struct {
	Name string `json:"name"`
	// ServiceNamespace is set if the list has services of this name in several service.namespaces.
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	// Kind is the span kind of an operation, in TraceQL syntax.
	Kind string `json:"kind,omitempty"`
	// Role is what the spans of an operation count as, and Why gives the reason. An operation has a row for each of its roles.
	Role derived.Role `json:"role,omitempty"`
	Why  string       `json:"why,omitempty"`
	// Incoming is set if an operation's spans are SERVER or CONSUMER spans, or if a service has such spans and
	// no requests of another kind.
	Incoming bool `json:"incoming"`
	// Condition is the TraceQL condition for the row's calls. It is set if the request names a service. Where only some
	// spans of a proxy or a framework are requests, it takes all for what most are.
	Condition string `json:"condition,omitempty"`
	// Query is the TraceQL query for the row's calls. It is set only where Condition is not exact.
	Query string `json:"query,omitempty"`
	// Sidecars has the other service names whose spans belong to a service.
	Sidecars []string `json:"sidecars,omitempty"`
	// ProxyTime is the mean time that the proxies in front of a service add to a request. It is in no other figure.
	ProxyTime float64 `json:"proxyTime,omitempty"`
	Health
	// Change is the largest change from the previous period, or nil if there is no significant change.
	Change *Change `json:"change,omitempty"`
	Lines  Lines   `json:"lines"`
	// LinesBefore is set if the previous period had calls.
	LinesBefore *Lines `json:"linesBefore,omitempty"`
}

// Lines are chart series with one value for each point of the time range. Errors are fractions of the calls.
type Lines struct {
	Rate   Line `json:"rate"`
	Errors Line `json:"errors"`
	P50    Line `json:"p50"`
	P95    Line `json:"p95"`
}

// Value is one point of a line. NaN means no value.
type Value float64

// MarshalJSON writes the four digits that a chart can show, or null.
func (v Value) MarshalJSON() ([]byte, error) { return v.appendTo(nil), nil }

func (v Value) appendTo(b []byte) []byte {
	if math.IsNaN(float64(v)) {
		return append(b, "null"...)
	}
	return strconv.AppendFloat(b, float64(v), 'g', 4, 64)
}

// Line is a list of values that is encoded at once, which saves an allocation for each.
type Line []Value

// MarshalJSON implements json.Marshaler.
func (l Line) MarshalJSON() ([]byte, error) {
	if l == nil {
		return []byte("null"), nil
	}
	b := append(make([]byte, 0, 8*len(l)), '[')
	for i, v := range l {
		if i > 0 {
			b = append(b, ',')
		}
		b = v.appendTo(b)
	}
	return append(b, ']'), nil
}

// Overview builds rows from the operation rollups of a window and the previous window. It keeps one
// histogram for each row and window, and only the percentiles of each point.
type Overview struct {
	window     Window
	reader     *traffic.Reader
	first      rollups.Minute // of the first point of any series
	opening    Presence       // in the points at first
	services   map[rollups.Key]*serviceTrack
	operations map[rollups.Key]*operationTrack // nil if they are not wanted

	// Scratch space.
	sum  rollups.HistogramSum
	step rollups.Histogram
}

// track holds the calls of one row.
type track struct {
	counts counts
	points []linePoint // in no order
}

// serviceTrack holds the requests of a service, and what its row says of its other spans.
type serviceTrack struct {
	track
	aside         aside
	proxies       proxyLayers
	incoming      bool
	otherRequests bool // some requests are neither SERVER nor CONSUMER spans
}

// operationTrack holds those spans of an operation that have one role.
type operationTrack struct {
	track
	// reason is the key of the largest series, which has reasonSpans spans.
	reason      rollups.Key
	reasonSpans float64
}

type linePoint struct {
	minute                  rollups.Minute
	calls, errors, p50, p95 float64
}

func (t *total) linePoint(at rollups.Minute) linePoint {
	return linePoint{at, t.Calls, t.Errors, t.durations.Quantile(.5), t.durations.Quantile(.95)}
}

// NewOverview returns an empty overview for the series of a reader. withOperations must be set to get Operations.
func NewOverview(w Window, reader *traffic.Reader, withOperations bool) *Overview {
	o := &Overview{window: w, reader: reader, first: w.To, services: map[rollups.Key]*serviceTrack{}}
	if withOperations {
		o.operations = map[rollups.Key]*operationTrack{}
	}
	return o
}

// Add adds all series of some steps between w.Before().From and w.To. They must be sorted by service, and
// grouped by traffic.ByReason and traffic.ByService, or for Operations by traffic.ByOperation.
func (o *Overview) Add(series []rollups.Series) {
	for _, part := range byService(series) {
		rows := map[*track][]*rollups.Series{}
		for i := range part {
			s := &part[i]
			if s.Points[0].Minute < o.first {
				o.first = s.Points[0].Minute
				o.opening = 0
			}
			if s.Points[0].Minute == o.first {
				o.opening.Add(&s.Points[0])
			}
			service := o.addToService(s)
			if s.Role == derived.RoleRequest {
				rows[service] = append(rows[service], s)
			}
			if o.operations != nil {
				operation := o.addToOperation(s)
				rows[operation] = append(rows[operation], s)
			}
		}
		for t, series := range rows {
			o.addCalls(t, series)
			o.addLinePoints(t, series)
		}
	}
}

// addToService adds all but the calls of a series to its service, and returns the track for those.
func (o *Overview) addToService(s *rollups.Series) *track {
	k := rollups.Key{Service: s.Service, Namespace: s.Namespace}
	t := o.services[k]
	if t == nil {
		t = &serviceTrack{proxies: proxyLayers{}}
		o.services[k] = t
	}
	t.incoming = t.incoming || traffic.IsIncoming(s.Kind)
	t.otherRequests = t.otherRequests || s.Role == derived.RoleRequest && !traffic.IsIncoming(s.Kind)
	t.aside.add(s, o.window.From)
	t.proxies.add(s, o.window.From)
	return &t.track
}

// addToOperation is like addToService.
func (o *Overview) addToOperation(s *rollups.Series) *track {
	t := entry(o.operations, rollups.Key{Operation: s.Operation, Kind: s.Kind, Role: s.Role})
	var spans float64
	for i := range s.Points {
		spans += s.Points[i].Calls
	}
	if spans > t.reasonSpans {
		t.reason = s.Key
		t.reasonSpans = spans
	}
	return &t.track
}

// First returns the minute of the earliest point so far, or the end of the window. Rates are over the time
// since then.
func (o *Overview) First() rollups.Minute { return o.first }

// MayBeginWithStrays reports whether the spans at First are too few or too long to be the beginning of traffic.
func (o *Overview) MayBeginWithStrays() bool { return !o.opening.IsSure() }

// SetFirst corrects First after the last Add. The tenant may have earlier spans that belong to no row, and its
// first span may be a stray, or late in its point.
func (o *Overview) SetFirst(m rollups.Minute) { o.first = m }

// addCalls adds all series of some steps to the totals of both periods.
func (o *Overview) addCalls(t *track, series []*rollups.Series) {
	for period := range t.counts {
		total := &t.counts[period]
		o.sum.Add(&total.durations)
		for _, s := range series {
			for i := range s.Points {
				if p := &s.Points[i]; t.counts.at(p.Minute, o.window.From) == total {
					total.count(&s.Key, p)
					total.httpErrors += traffic.HTTPErrors(&s.Key, p)
					o.sum.Add(&p.Durations)
				}
			}
		}
		o.sum.MoveTo(&total.durations)
	}
}

// addLinePoints adds a point for each step that some series have.
func (o *Overview) addLinePoints(t *track, series []*rollups.Series) {
	left := make([][]rollups.Point, len(series))
	for i, s := range series {
		left[i] = s.Points
	}
	for len(left) > 0 {
		first := slices.MinFunc(left, func(a, b []rollups.Point) int { return cmp.Compare(a[0].Minute, b[0].Minute) })
		step := linePoint{minute: first[0].Minute}
		o.step = rollups.Histogram{Counts: o.step.Counts[:0]}
		for i, points := range left {
			if p := &points[0]; p.Minute == step.minute {
				step.calls += p.Calls
				step.errors += p.Errors
				o.step.Add(&p.Durations)
				left[i] = points[1:]
			}
		}
		step.p50 = o.step.Quantile(.5)
		step.p95 = o.step.Quantile(.95)
		t.points = append(t.points, step)
		left = slices.DeleteFunc(left, func(points []rollups.Point) bool { return len(points) == 0 })
	}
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

// Services returns a limited number of rows for a team's services, and the number that it omits. The rows that have
// got worse come first; see Row.urgency.
func (o *Overview) Services(team *Team, most int) (rows []Row, omitted int) {
	namespaces := traffic.Namespaces{}
	for k := range o.services {
		namespaces.Add(k.Service, k.Namespace)
	}
	var all []draft
	for _, k := range sortedKeys(o.services) {
		t := o.services[k]
		service := namespaces.Service(k.Service, k.Namespace)
		if !team.Has(k.Service, service.Qualifier()) {
			continue
		}
		d := o.draft(Row{Name: k.Service, ServiceNamespace: service.Qualifier(), Incoming: t.incoming && !t.otherRequests, ProxyTime: t.proxies.added()}, &t.track)
		d.Sidecars = o.reader.Sidecars(service)
		d.addAside(&t.aside)
		all = append(all, d)
	}
	return o.finish(all, most)
}

func sortedKeys[V any](m map[rollups.Key]V) []rollups.Key {
	return slices.SortedFunc(maps.Keys(m), func(a, b rollups.Key) int { return a.Compare(&b) })
}

// Operations is like Services, but for the operations of one service. Its requests come first.
func (o *Overview) Operations(service *traffic.Profile, most int) (rows []Row, omitted int) {
	roles := map[[2]string]int{} // by name and kind
	var all []draft
	for _, k := range sortedKeys(o.operations) {
		t := o.operations[k]
		d := o.draft(Row{Name: k.Operation, Kind: traffic.KindName(k.Kind), Role: k.Role, Incoming: traffic.IsIncoming(k.Kind)}, &t.track)
		d.Why = o.reader.Why(&t.reason)
		d.judgeByRole(&t.counts)
		roles[[2]string{d.Name, d.Kind}]++
		all = append(all, d)
	}
	rows, omitted = o.finish(all, most)
	for i := range rows {
		r := &rows[i]
		r.Condition = traffic.And(service.Spans(), traffic.OfOperation(r.Name), "kind = "+r.Kind)
		if roles[[2]string{r.Name, r.Kind}] > 1 {
			r.Condition = traffic.And(r.Condition, service.Condition(r.Role))
			r.Query = service.DividedQuery(r.Role, traffic.OfOperation(r.Name), "kind = "+r.Kind)
		}
	}
	return rows, omitted
}

// draft is a row without its lines, which are computed only for the rows that are returned.
type draft struct {
	Row
	points []linePoint
}

func (o *Overview) draft(r Row, t *track) draft {
	if o.window.Before().isSliver(o.first) {
		t.counts[1] = total{}
	}
	periods := extentsOf(o.window, o.window.Before(), o.first)
	r.Health = healthOf(&t.counts, periods)
	r.Change = changeOf(&t.counts, &r.Health)
	rate := changeOfRate(&t.counts, &r.Health, periods)
	// Calls that began during the previous period have not risen for that reason alone.
	ownPeriods := extentsOf(o.window, o.window.Before(), max(o.first, t.firstMinute()))
	if r.Now.Calls > 0 && changeOfRate(&t.counts, &r.Health, ownPeriods) == nil {
		rate = nil
	}
	// A service that has lost most of its calls often has fewer errors and shorter durations too.
	if r.Change == nil || !r.Change.Worse && rate != nil && rate.Now < rate.Before {
		r.Change = rate
	}
	return draft{r, t.points}
}

// firstMinute returns the first minute of the earliest point, or 0 if there is none.
func (t *track) firstMinute() rollups.Minute {
	if len(t.points) == 0 {
		return 0
	}
	return slices.MinFunc(t.points, func(a, b linePoint) int { return cmp.Compare(a.minute, b.minute) }).minute
}

// extentsOf returns the parts of two windows since the first span. Otherwise every service would seem to
// have had fewer calls before Clew was installed.
func extentsOf(now, before Window, first rollups.Minute) (periods [2]extent) {
	periods[0].length = now.since(first)
	if first < now.From && !before.isSliver(first) {
		periods[1] = extent{before.since(first), true}
	}
	return periods
}

// largestFactor is the factor beyond which changes rank equally, so that the number of calls decides. A larger one
// says more about how small one of the figures is than about the harm.
const largestFactor = 10

// urgency ranks rows: those without calls any more, regressions, other trouble, and then changes of the call rate.
// An improvement counts as no change.
func (r *Row) urgency() []float64 {
	switch c := r.Change; {
	case slices.Contains(r.Trouble, Gone):
		return []float64{4}
	case c != nil && c.Worse:
		return []float64{3, min(c.times, largestFactor)}
	case len(r.Trouble) > 0:
		return []float64{2}
	case c != nil && c.Of == "rate":
		return []float64{1, min(c.times, largestFactor)}
	}
	return nil
}

// section is 0 for the rows of requests, which no other row may displace.
func (r *Row) section() int {
	if r.Role == derived.RoleRequest {
		return 0
	}
	return 1
}

func (o *Overview) finish(all []draft, most int) (rows []Row, omitted int) {
	slices.SortStableFunc(all, func(a, b draft) int {
		return cmp.Or(a.section()-b.section(), slices.Compare(b.urgency(), a.urgency()),
			cmp.Compare(len(b.Trouble), len(a.Trouble)), cmp.Compare(b.Now.Calls, a.Now.Calls))
	})
	rows = []Row{}
	for _, d := range all[:min(len(all), most)] {
		d.Lines = o.lines(o.window, d.points)
		if d.Before != nil {
			d.LinesBefore = new(o.lines(o.window.Before(), d.points))
		}
		rows = append(rows, d.Row)
	}
	return rows, len(all) - len(rows)
}

func (o *Overview) lines(w Window, known []linePoint) (l Lines) {
	points := make([]linePoint, w.Points())
	for _, p := range known {
		if p.minute >= w.From && p.minute < w.To {
			points[w.pointOf(p.minute)] = p
		}
	}
	for _, line := range []*Line{&l.Rate, &l.Errors, &l.P50, &l.P95} {
		*line = make(Line, 0, len(points))
	}
	none, firstCalls := Value(math.NaN()), slices.IndexFunc(points, func(p linePoint) bool { return p.calls > 0 })
	for i, p := range points {
		from, to := w.point(i)
		length := to.Time().Sub(from.Time())
		rate, errors, p50, p95 := Value(p.calls/length.Seconds()), none, none, none
		unfinished := to.Time().After(w.Now)
		switch {
		case unfinished && i == firstCalls: // the line would otherwise show no calls at all
			rate = Value(p.calls / max(w.Now.Sub(from.Time()).Seconds(), 1))
		case unfinished || from < o.first: // it would look like a drop in the rate
			rate = none
		}
		if p.calls > 0 {
			errors, p50, p95 = Value(p.errors/p.calls), Value(p.p50), Value(p.p95)
		}
		l.Rate, l.Errors, l.P50, l.P95 = append(l.Rate, rate), append(l.Errors, errors), append(l.P50, p50), append(l.P95, p95)
	}
	return l
}
