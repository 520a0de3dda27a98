package incidents

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/analysis/findings"
)

const (
	// lookback is the time range for which findings are computed. It grows up to maxLookback to include the start
	// of the open incidents, which would otherwise become their own baseline.
	lookback, maxLookback = time.Hour, 23 * time.Hour
	// sameStart is how far apart two findings about related services may begin, and still be one incident.
	sameStart = 10 * time.Minute
	// unsureFor is how long an incident stays open if it is missing only from answers that may have left it out.
	unsureFor = time.Hour
	// maxOpen limits the open incidents of a tenant, and so its alerts.
	maxOpen = 100
)

// observation is the result of one computation.
type observation struct {
	at    time.Time
	found []*findings.Finding // most harmful first
	// namespaces is as in record, for all services that the findings name.
	namespaces map[string][]string
	// partial is set if some spans could not be read, and cut if the list has only the first findings.
	partial, cut bool
}

// start returns the start of the time range for the next computation.
func (s *state) start(now time.Time) time.Time {
	start := now.Add(-lookback)
	for _, r := range s.Incidents {
		if since := time.UnixMilli(r.Since); r.isOpen() && since.Before(start) {
			start = since
		}
	}
	if earliest := now.Add(-maxLookback); start.Before(earliest) {
		return earliest
	}
	return start
}

// track updates, opens and resolves incidents.
func (s *state) track(o *observation, resolveAfter time.Duration) {
	now := o.at.UnixMilli()
	// An incident follows the first finding with its key, and an ongoing one before one that is over.
	found := slices.Clone(o.found)
	slices.SortStableFunc(found, func(a, b *findings.Finding) int { return int(min(a.Until, 1) - min(b.Until, 1)) })
	current := map[*record]*findings.Finding{}
	var others []*findings.Finding
	for _, f := range found {
		r := s.find(func(r *record) bool { return r.isOpen() && r.Key == f.Incident && (f.Until == 0 || f.Until > r.Since) })
		if r == nil {
			others = append(others, f)
		} else if current[r] == nil {
			current[r] = f
		}
	}
	for _, f := range others {
		// With more data, the blame can move between a caller and its callee.
		r := s.find(func(r *record) bool {
			return r.isOpen() && current[r] == nil && r.isRelated(f) && time.UnixMilli(f.Since).Sub(time.UnixMilli(r.Since)).Abs() <= sameStart
		})
		if r == nil && s.isNew(f, o) {
			r = s.add(f, now)
			if f.Until != 0 && f.Until < o.at.Add(-resolveAfter).UnixMilli() { // too late for a notification
				r.follow(f, o)
				r.Until = f.Until
				continue
			}
		}
		if r != nil {
			r.Key, current[r] = f.Incident, f
		}
	}
	for _, r := range s.Incidents {
		f, wait := current[r], resolveAfter
		if f != nil {
			r.follow(f, o)
		} else if o.partial || o.cut {
			wait = unsureFor
		}
		switch {
		case !r.isOpen():
		case f != nil && f.Until == 0:
			r.Quiet = 0
		default:
			if r.Quiet == 0 {
				r.Quiet = now
			}
			if now-r.Quiet >= wait.Milliseconds() {
				r.resolve()
			}
		}
	}
}

func (r *record) resolve() { r.Until = max(r.Lasted, r.Since+1) }

// find returns the newest incident that matches, or nil.
func (s *state) find(matches func(*record) bool) *record {
	for _, r := range slices.Backward(s.Incidents) {
		if matches(r) {
			return r
		}
	}
	return nil
}

// isRelated reports whether a finding names the service of an incident, or the other way round.
func (r *record) isRelated(f *findings.Finding) bool {
	_, names := r.Namespaces[f.Service]
	return r.Key == f.Incident || names || slices.Contains(f.Services(), r.Finding.Service)
}

// isNew reports whether a finding that continues no open incident gets one of its own.
func (s *state) isNew(f *findings.Finding, o *observation) bool {
	switch {
	case s.open() >= maxOpen:
		return false
	case o.partial && (f.Kind == findings.Silent || f.Kind == findings.Traffic): // the calls may be in the missing spans
		return false
	case f.Until == 0:
		return s.find(func(r *record) bool { return r.isOpen() && r.Key == f.Incident }) == nil
	}
	// A finding that is over stays in the answers for an hour, and its limits and its blame can shift.
	const slack = int64(2 * time.Minute / time.Millisecond)
	return f.Until > max(o.at.Add(-lookback).UnixMilli(), s.Dropped+slack) && s.find(func(r *record) bool {
		return r.isRelated(f) && f.Until+slack > r.Since && (r.isOpen() || f.Since < r.Until+slack)
	}) == nil
}

// add opens an incident.
func (s *state) add(f *findings.Finding, now int64) *record {
	id := sha256.Sum256(fmt.Appendf(nil, "%s %d %d", f.Incident, f.Since, now))
	r := &record{Incident: Incident{ID: hex.EncodeToString(id[:8]), Since: f.Since, Opened: now, Finding: f}, Key: f.Incident}
	if last := s.find(func(o *record) bool { return o.Key == r.Key }); last != nil && f.Until == 0 {
		r.Since = max(r.Since, last.Until) // a finding can include its earlier occurrence
	}
	s.Incidents = append(s.Incidents, r)
	return r
}

// follow records the latest form of an incident's finding.
func (r *record) follow(f *findings.Finding, o *observation) {
	if r.Lasted = f.Until; f.Until == 0 {
		r.Lasted = o.at.UnixMilli()
	}
	if r.Reduced != Deleted && rankOf(f.Severity) < rankOf(r.Finding.Severity) && f.ID != r.Finding.ID {
		return // the aftermath of an outage must not replace it
	}
	earlier := r.Namespaces
	r.Namespaces = map[string][]string{}
	for _, name := range f.Services() {
		if r.Namespaces[name] = o.namespaces[name]; r.Namespaces[name] == nil { // it may have been silent for hours
			r.Namespaces[name] = earlier[name]
		}
	}
	stored := *f
	stored.Series.Values = slices.Clone(f.Series.Values)
	for i, v := range stored.Series.Values {
		if v != nil { // a chart needs no more digits, which would double the size
			short, _ := strconv.ParseFloat(strconv.FormatFloat(*v, 'g', 3, 64), 64)
			stored.Series.Values[i] = &short
		}
	}
	r.Finding, r.Seen, r.Reduced = &stored, o.at.UnixMilli(), ""
}

func rankOf(s findings.Severity) int {
	return slices.Index([]findings.Severity{findings.Minor, findings.Major, findings.Critical}, s)
}

// services returns the services that some findings name, in order.
func services(found []*findings.Finding) []string {
	all := map[string]bool{}
	for _, f := range found {
		for _, name := range f.Services() {
			all[name] = true
		}
	}
	return slices.Sorted(maps.Keys(all))
}
