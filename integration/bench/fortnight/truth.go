package fortnight

import (
	"time"
)

// Count is a number of distinct spans.
type Count struct {
	Stored   int64
	Weighted int64 // the number before sampling
}

func (c *Count) add(o Count) { c.Stored, c.Weighted = c.Stored+o.Stored, c.Weighted+o.Weighted }

// Totals counts the spans that start in some period.
type Totals struct {
	Spans, Errors         Count
	Servers, ServerErrors Count
	Roots                 Count
	Queries               Count // spans that query a database
	// Calls counts the spans whose parent is stored and belongs to another service.
	Calls Count
	// ErrorsBelow counts the spans with errors that have a stored server span among their ancestors.
	ErrorsBelow Count
}

// Add adds o to t.
func (t *Totals) Add(o *Totals) {
	t.Spans.add(o.Spans)
	t.Errors.add(o.Errors)
	t.Servers.add(o.Servers)
	t.ServerErrors.add(o.ServerErrors)
	t.Roots.add(o.Roots)
	t.Queries.add(o.Queries)
	t.Calls.add(o.Calls)
	t.ErrorsBelow.add(o.ErrorsBelow)
}

// Truth counts the spans that were generated. It is computed without any of Clew's code.
type Truth struct {
	// Hours has the totals of each service, by the hour since Plan.From.
	Hours map[int]*[Services]Totals
	// Users has the last hour in which each user was seen, plus one. It is 0 for other users.
	Users []int16
	// Duplicates counts the spans that are stored in a second block.
	Duplicates int64
	// Continued counts the fragments of traces that are stored in another block than the trace's root.
	Continued int64
}

func newTruth() *Truth {
	return &Truth{Hours: map[int]*[Services]Totals{}, Users: make([]int16, users)}
}

func (t *Truth) hour(h int) *[Services]Totals {
	if t.Hours[h] == nil {
		t.Hours[h] = new([Services]Totals)
	}
	return t.Hours[h]
}

func (t *Truth) add(o *Truth) {
	for h, services := range o.Hours {
		sum := t.hour(h)
		for s := range services {
			sum[s].Add(&services[s])
		}
	}
	for u, h := range o.Users {
		t.Users[u] = max(t.Users[u], h)
	}
	t.Duplicates += o.Duplicates
	t.Continued += o.Continued
}

// count records what becomes true when the spans of tr that arrive in [from, to) are stored.
func (t *Truth) count(tr *trace, origin, from, to int64) {
	one, steps := Count{1, tr.weight}, tr.tree.steps
	during := func(at int64) bool { return from <= at && at < to }
	hour, services, continued := -1, (*[Services]Totals)(nil), false
	for i := range tr.spans {
		s, st := &tr.spans[i], &steps[i]
		if s.arrives >= to {
			continue
		}
		if h := int((s.start - origin) / int64(time.Hour)); h != hour {
			hour, services = h, t.hour(h)
		}
		sum := &services[st.service]
		if st.op == opServe && i > 0 && during(max(s.arrives, tr.spans[st.parent].arrives)) {
			sum.Calls.add(one)
		}
		if s.failed && i > 0 {
			if _, linked := tr.serverAbove(i); during(linked) {
				sum.ErrorsBelow.add(one)
			}
		}
		if s.arrives < from {
			if tr.retriedAfter > 0 && i >= tr.retriedFrom && during(s.arrives+tr.retriedAfter) {
				t.Duplicates++
			}
			continue
		}
		continued = !during(tr.spans[0].arrives)
		sum.Spans.add(one)
		if s.failed {
			sum.Errors.add(one)
		}
		switch st.op {
		case opServe:
			sum.Servers.add(one)
			if s.failed {
				sum.ServerErrors.add(one)
			}
		case opQuery:
			sum.Queries.add(one)
		}
		if i == 0 {
			sum.Roots.add(one)
			t.Users[tr.user] = max(t.Users[tr.user], int16(hour+1))
		}
	}
	if continued {
		t.Continued++
	}
}

// serverAbove returns the nearest server span above a step that is not the root, and the time at which all
// spans from there to the step have arrived.
func (t *trace) serverAbove(i int) (server int, linked int64) {
	for linked = t.spans[i].arrives; ; {
		i = t.tree.steps[i].parent
		if linked = max(linked, t.spans[i].arrives); t.tree.steps[i].op == opServe {
			return i, linked
		}
	}
}
