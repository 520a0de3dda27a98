package releasecheck

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// Each case changes the visits of a healthy shop, which gets version 2 at the time 0.
func TestWhatIsEvidence(t *testing.T) {
	const m = time.Minute
	const ever = time.Hour
	type change struct {
		from, to time.Duration
		change   func(*visit)
	}
	every := func(n time.Duration, change func(*visit)) func(*visit) {
		return func(v *visit) {
			if v.at.Abs()%n == 0 {
				change(v)
			}
		}
	}
	only := func(is func(*visit) bool, change func(*visit)) func(*visit) {
		return func(v *visit) {
			if is(v) {
				change(v)
			}
		}
	}
	isNew := func(v *visit) bool { return v.version == "2" }
	isLarge := func(v *visit) bool { return v.customer == "large" }
	throw := func(v *visit) { v.thrown = "TypeError" }
	refuse := func(v *visit) { v.failQuery("connection refused") }
	mistype := func(v *visit) { v.failQuery("no such column") }
	timeOut := func(v *visit) { refuse(v); v.wait(5 * time.Second) }
	isOf := func(operation string) func(*visit) bool {
		return func(v *visit) bool { return v.operation == operation }
	}
	outage, bug := every(3, refuse), every(3, throw)
	slower := func(v *visit) { v.took *= 4 }
	leak := func(v *visit) { v.took += time.Duration(float64(v.took) * v.at.Minutes() / 60) }
	creep := func(v *visit) { v.wait(time.Duration(float64(v.took) * (v.at + liveBefore).Minutes() / 5)) }
	stuck := only(isLarge, func(v *visit) { v.version = map[bool]string{false: "1", true: "2"}[v.at >= 0] })
	for name, c := range map[string]struct {
		manner   string
		isShared bool // another service has the same database
		changes  []change
		at       time.Duration
		want     Verdict
		says     string
	}{
		"an outage has just begun":   {changes: []change{{10 * m, ever, outage}}, at: 10*m + 40*time.Second, want: Unknown, says: "arises in a dependency"},
		"it goes on":                 {changes: []change{{3 * m, ever, outage}}, at: 15 * m, want: Unknown, says: "after the version had run well, at 2024-05-06 10:03"},
		"it has come and gone":       {changes: []change{{5 * m, 7 * m, outage}}, at: 15 * m, want: Pass, says: "The version leaves out"},
		"it comes three times":       {changes: []change{{4 * m, 5 * m, outage}, {9 * m, 10 * m, outage}, {14 * m, 15 * m, outage}}, at: 20 * m, want: Pass},
		"it follows a cold start":    {changes: []change{{0, m, throw}, {3 * m, ever, outage}}, at: 8 * m, want: Unknown, says: "had run well"},
		"it began before":            {changes: []change{{-3 * m, ever, outage}}, at: 8 * m, want: Unknown, says: "began before the version"},
		"it began with the version":  {changes: []change{{0, ever, outage}}, at: 8 * m, want: Unknown, says: "a server is down"},
		"a wrong port":               {changes: []change{{0, ever, refuse}}, at: 8 * m, want: Fail},
		"a missing column":           {changes: []change{{0, ever, every(3, mistype)}}, at: 8 * m, want: Fail},
		"a query that times out":     {changes: []change{{0, ever, every(3, func(v *visit) { v.failQuery("statement timeout") })}}, at: 8 * m, want: Fail},
		"it hits another service":    {isShared: true, changes: []change{{0, ever, outage}}, at: 8 * m, want: Unknown, says: "other services have it too"},
		"its calls time out":         {isShared: true, changes: []change{{0, ever, every(3, timeOut)}}, at: 8 * m, want: Unknown, says: "other services have it too"},
		"it is too early to tell":    {isShared: true, changes: []change{{0, ever, only(isNew, every(7, refuse))}}, at: 3 * m, want: Unknown, says: "other services may have it too"},
		"a bad query, later":         {isShared: true, changes: []change{{0, ever, only(isNew, every(7, refuse))}}, at: 8 * m, want: Fail},
		"it has ended by itself":     {changes: []change{{0, 5 * m, outage}}, at: 15 * m, want: Pass, says: "ended by itself"},
		"a bad query":                {isShared: true, changes: []change{{0, ever, only(isNew, outage)}}, at: 8 * m, want: Fail},
		"a bug beside an outage":     {changes: []change{{0, ever, every(7, throw)}, {8 * m, ever, outage}}, at: 15 * m, want: Fail},
		"a delay beside an outage":   {changes: []change{{0, ever, slower}, {-3 * m, ever, outage}}, at: 8 * m, want: Fail, says: "a typical call"},
		"a database gets slow":       {changes: []change{{3 * m, ever, func(v *visit) { v.wait(5 * time.Second) }}}, at: 8 * m, want: Unknown, says: "arises in a dependency"},
		"a bug shows soon":           {changes: []change{{4 * m, ever, bug}}, at: 8 * m, want: Fail},
		"a fault long afterwards":    {changes: []change{{25 * m, ever, bug}}, at: 30 * m, want: Unknown, says: "had run well"},
		"one that has ended":         {changes: []change{{10 * m, 12 * m, bug}}, at: 20 * m, want: Unknown, says: "had run well"},
		"a slowdown long afterwards": {changes: []change{{25 * m, ever, slower}}, at: 35 * m, want: Unknown, says: "had run well"},
		"a leak ends in failures":    {changes: []change{{0, ever, leak}, {25 * m, ever, bug}}, at: 30 * m, want: Fail},
		"a database got ever slower": {changes: []change{{-15 * m, ever, creep}}, at: 15 * m, want: Unknown, says: "began before the version"},
		"a typo after an outage":     {changes: []change{{-4 * m, -m / 2, refuse}, {0, ever, every(13, mistype)}}, at: 15 * m, want: Fail},
		"a rollback in vain":         {changes: []change{{-5 * m, ever, bug}}, at: 8 * m, want: Unknown, says: "began before the version"},
		"one customer":               {changes: []change{{0, ever, only(isLarge, throw)}}, at: 8 * m, want: Unknown, says: "only one customer"},
		"a bug beside one customer":  {changes: []change{{0, ever, only(isLarge, throw)}, {0, ever, every(7, throw)}}, at: 8 * m, want: Fail},

		"a bug in another operation than one customer's": {changes: []change{
			{-ever, ever, only(isOf("GET /cart"), every(5, func(v *visit) { v.thrown = "UsualError" }))},
			{0, ever, only(isOf("GET /cart"), only(isLarge, throw))},
			{0, ever, only(isOf("POST /pay"), every(23, func(v *visit) { v.thrown = "RangeError" }))},
		}, at: 30 * m, want: Fail, says: "POST /pay"},

		"a small canary refuses all calls":       {manner: "small canary", changes: []change{{3 * m, ever, only(isNew, func(v *visit) { v.code = 401 })}}, at: 15 * m, want: Fail},
		"a canary alone fails long afterwards":   {manner: "canary", changes: []change{{25 * m, ever, only(isNew, bug)}}, at: 30 * m, want: Fail},
		"a canary alone fails one customer":      {manner: "canary", changes: []change{{0, ever, only(isNew, only(isLarge, throw))}}, at: 15 * m, want: Fail},
		"a failing customer sticks to a canary":  {manner: "canary", changes: []change{{0, ever, stuck}, {0, ever, only(isLarge, throw)}}, at: 15 * m, want: Unknown, says: "only one customer"},
		"an outage follows a canary's promotion": {manner: "promoted canary", changes: []change{{5 * m, ever, outage}}, at: 6 * m, want: Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			l := emptyLive(t, rand.New(rand.NewPCG(1, 1)))
			l.rollout, l.manner, l.isNested = began, c.manner, true
			l.arrive(-liveBefore, c.at, 60, func(v *visit) {
				v.call, v.query, v.customer = healthy(l.rng.IntN(22)), 5*time.Millisecond, oneOf(l.rng, "large", "a", "b", "c")
			})
			if c.isShared {
				l.addStock(c.at)
			}
			l.shareOut(m)
			for _, one := range c.changes {
				l.change(one.from, one.to, one.change)
			}
			if a := l.poll(c.at); a.Verdict != c.want || !says(a, c.says) {
				t.Errorf("%s, want %s and %q: %s", a.Verdict, c.want, c.says, textsOf(a))
			}
		})
	}
}

func textsOf(a *Answer) (texts []string) {
	for _, r := range a.Reasons {
		texts = append(texts, r.Text)
	}
	return texts
}

// Retries make all requests succeed, with more calls.
func TestRetriesInAnOutageAreNoLoop(t *testing.T) {
	get := answered("/cart", 200)
	query := calling(nil).in("shop")
	s := newSite(t)
	s.add(0, 10, of("1", 30, get, query))
	s.add(10, 15, of("2", 30, get, query))
	from := s.traces
	s.add(15, 20, of("2", 30, get, query))
	for n := range s.traces - from {
		for attempt := range uint64(4) {
			failed := spans.Span(query.failing())
			failed.Trace, failed.Parent, failed.ID, failed.Version = spans.TraceID(from+n+1), spans.ID(1), spans.ID(3+attempt), "2"
			failed.Start = minute(15).Add(time.Duration(n)*2*time.Second + time.Millisecond)
			s.batch.Join(failed)
		}
	}
	if a := s.ask(s.querier(), 20, nil); a.Verdict != Unknown || a.Reasons[0].Of != "calls" || !says(a, "arises in a dependency") {
		t.Errorf("%s: %s", describe(a), textsOf(a))
	}
}
