package incidents

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/retention"
)

const (
	// dutyName is also the name of the tenant's state object, and version is the version of its format.
	dutyName = "findings"
	version  = 1

	// maxIncidentBytes limits one incident, apart from its conditions and whom it affects. Error messages and attribute values can be long.
	maxIncidentBytes = 16 << 10
	// maxValues limits the series of a stored finding.
	maxValues = 360
)

// state is the JSON content of a tenant's object.
type state struct {
	// Incidents are in the order in which they were opened.
	Incidents []*incident `json:"incidents"`
	// Applied covers the deletions of whose data the incidents have nothing.
	Applied mark `json:"applied,omitzero"`
	// Dropped is the latest end of an incident that was removed because of the limit on bytes.
	Dropped  int64    `json:"dropped,omitempty"`
	Examined coverage `json:"examined,omitzero"`
	// Finished is when a round last examined every environment, or when the first round has failed. It is 0 while
	// no round is expected soon, because the tenant has no spans.
	Finished int64 `json:"finished,omitempty"`
	// Judged is when a later round has judged all conditions, although it did not finish. Retried is when the first round
	// began after that was overdue, so that a frontend that crashes in each round is noticed. Both may be 0.
	Judged  int64 `json:"judged,omitempty"`
	Retried int64 `json:"retried,omitempty"`
	// Deleted is the time in which calls may seem missing because of the last deletion.
	Deleted downtime `json:"deleted,omitzero"`
	// Downtime is the last one. It is stored because frontends that start in turn pass the tenant on.
	Downtime downtime `json:"downtime,omitzero"`
	// Retention is the record of limits.findings.retention. 0.6.0 drops it.
	Retention retention.Limit `json:"retention,omitzero"`

	// unsettled is set in a reader's copy that has newer deletions than the stored state. Queriers may not obey them yet.
	unsettled bool
	// isUnjudged is set if the present round could not judge all conditions.
	isUnjudged bool
	// full is set once encode has removed something to keep to the limit on bytes.
	full bool
}

// open counts the open incidents.
func (s *state) open() int { return tally.Count(s.Incidents, (*incident).isOpen) }

// find returns the newest incident that matches, or nil.
func (s *state) find(matches func(*incident) bool) *incident {
	for _, r := range slices.Backward(s.Incidents) {
		if matches(r) {
			return r
		}
	}
	return nil
}

// load reads a state. It is empty if there is no object, or after an error.
func load(ctx context.Context, object *duty.State) (*state, error) {
	data, found, err := object.Load(ctx, version)
	s := &state{}
	if err != nil || found == 0 {
		return s, err
	}
	if err := json.Unmarshal(data, s); err != nil || slices.ContainsFunc(s.Incidents, func(r *incident) bool { return r == nil || r.Finding == nil }) {
		return &state{}, fmt.Errorf("read the stored incidents: %w", duty.ErrDamaged) // JSON errors may quote the data
	}
	for _, r := range s.Incidents {
		r.Finding.IncidentID, r.Finding.Hourly = cmp.Or(r.PartOf, r.ID), r.Hourly
		r.Finding.Facts = r.Facts
		r.Finding.Minor = r.Minor
		r.Finding.Provisional = r.Provisional
		if r.Standing != nil {
			r.Finding.Standing = *r.Standing
		}
	}
	s.upgrade()
	return s, nil
}

// expire removes the incidents that ended longer ago than the retention, once their alerts need not be sent again.
// A spell stays as long as its incident.
func (s *state) expire(now time.Time, retention time.Duration) {
	kept := map[string]bool{}
	for _, r := range s.Incidents {
		kept[r.ID] = r.isOpen() || r.agesFrom() >= now.Add(-retention).UnixMilli() || r.isSent(now)
	}
	s.Incidents = slices.DeleteFunc(s.Incidents, func(r *incident) bool { return !kept[r.ID] && !kept[r.PartOf] })
	if s.Dropped < now.Add(-retention).UnixMilli() {
		s.Dropped = 0
	}
}

// sizeOf returns the bytes that a value takes in a list.
func sizeOf(v any) int {
	data, _ := json.Marshal(v) // that of the state reports errors
	return len(data) + 1
}

// encode returns the state in at most about maxBytes. To fit, it removes resolved incidents, and then
// the details of open ones. An open incident is never removed, because it would be opened again.
func (s *state) encode(now time.Time, maxBytes int) ([]byte, error) {
	size := 200 + len(s.Examined.Spans)*bytesOfHour + len(s.Examined.Lacks)*bytesOfLack
	for _, r := range s.Incidents {
		r.Finding.Series = shortened(r.Finding.Series)
		r.Finding.Describe(now) // so that the stored sentences agree with the facts
		r.Finding.ShortDetails = nil
		r.Facts = r.Finding.Facts
		r.Minor = r.Finding.Minor
		r.Masked = true // by Find or by load
		n := sizeOf(r)
		unlimited := []any{r.Conditions, r.Minor, r.Finding.Affected, r.AffectedIn, r.Owners} // a bad zone has an owner for each service
		if n > maxIncidentBytes && n-sizeOf(unlimited) > maxIncidentBytes {
			r.reduce(TooLarge)
			n = sizeOf(r)
		}
		size += n
	}
	if size > maxBytes {
		removed := map[*incident]bool{}
		for _, r := range s.removable(now) {
			if size <= maxBytes {
				break
			}
			size -= sizeOf(r)
			removed[r] = true
			s.Dropped = max(s.Dropped, r.Until)
		}
		s.Incidents = slices.DeleteFunc(s.Incidents, func(r *incident) bool { return removed[r] })
		s.full = true
	}
	for _, r := range s.Incidents {
		if size > maxBytes {
			size -= sizeOf(r)
			r.reduce(TooLarge)
			r.Finding.Series.Values = []*float64{}
			size += sizeOf(r)
		}
	}
	return json.Marshal(s)
}

// shortened returns a series with no more values and digits than a chart needs. It keeps the peaks.
func shortened(s findings.Series) findings.Series {
	stride := max((len(s.Values)+maxValues-1)/maxValues, 1)
	out := findings.Series{Start: s.Start, Step: s.Step * int64(stride), Values: []*float64{}}
	for values := range slices.Chunk(s.Values, stride) {
		var peak *float64
		for _, v := range values {
			if v != nil && (peak == nil || *v > *peak) {
				short, _ := strconv.ParseFloat(strconv.FormatFloat(*v, 'g', 3, 64), 64)
				peak = &short
			}
		}
		out.Values = append(out.Values, peak)
	}
	return out
}
