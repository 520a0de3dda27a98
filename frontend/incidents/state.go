package incidents

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/cluster/duty"
)

const (
	// dutyName is also the name of the tenant's state object, and version is the version of its format.
	dutyName = "findings"
	version  = 1

	// maxRecordBytes limits one incident. Error messages and attribute values can be long.
	maxRecordBytes = 16 << 10
)

// state is the JSON content of a tenant's object.
type state struct {
	// Incidents are in the order in which they were opened.
	Incidents []*record `json:"incidents"`
	// Applied covers the deletions of whose data the incidents have nothing.
	Applied mark `json:"applied,omitzero"`
	// Dropped is the latest end of an incident that was removed because of the limit on bytes.
	Dropped int64 `json:"dropped,omitempty"`
}

// record is a stored Incident.
type record struct {
	Incident
	// Key is the findings.Finding.Incident that it had last.
	Key string `json:"key"`
	// Namespaces has, for each service that the finding names, the k8s.namespace.name values of its spans. An
	// empty name stands for spans without one.
	Namespaces map[string][]string `json:"namespaces,omitempty"`
	// Lasted is the time up to which the problem is known to have lasted.
	Lasted int64 `json:"lasted"`
	// Quiet is the first of the latest computations that did not find the problem to be ongoing.
	Quiet int64 `json:"quiet,omitempty"`
	// Labels are those of its alert, without the external ones. AlertEnd is when the alert was resolved.
	Labels   map[string]string `json:"labels,omitempty"`
	AlertEnd int64             `json:"alertEnd,omitempty"`
}

func (r *record) isOpen() bool { return r.Until == 0 }

// open counts the open incidents.
func (s *state) open() (n int) {
	for _, r := range s.Incidents {
		if r.isOpen() {
			n++
		}
	}
	return n
}

// load reads a state. It is empty if there is no object, or after an error.
func load(ctx context.Context, object *duty.State) (*state, error) {
	data, found, err := object.Load(ctx, version)
	s := &state{}
	if err != nil || found == 0 {
		return s, err
	}
	if err := json.Unmarshal(data, s); err != nil || slices.ContainsFunc(s.Incidents, func(r *record) bool { return r == nil || r.Finding == nil }) {
		return &state{}, fmt.Errorf("read the stored findings: %w", duty.ErrDamaged) // JSON errors may quote the data
	}
	return s, nil
}

// expire removes the incidents that ended longer ago than the retention, once their alerts need not be sent again.
func (s *state) expire(now time.Time, retention time.Duration) {
	s.Incidents = slices.DeleteFunc(s.Incidents, func(r *record) bool {
		return !r.isOpen() && r.Until < now.Add(-retention).UnixMilli() && !r.isSent(now)
	})
	if s.Dropped < now.Add(-retention).UnixMilli() {
		s.Dropped = 0
	}
}

// encode returns the state in at most about maxBytes. To fit, it removes the oldest resolved incidents, and then
// the details of open ones. An open incident is never removed, because it would be opened again.
func (s *state) encode(now time.Time, maxBytes int) ([]byte, error) {
	sizeOf := func(r *record) int {
		data, _ := json.Marshal(r) // the final Marshal reports errors
		return len(data) + 1
	}
	size := 200
	for _, r := range s.Incidents {
		n := sizeOf(r)
		if n > maxRecordBytes {
			r.reduce(TooLarge)
			n = sizeOf(r)
		}
		size += n
	}
	s.Incidents = slices.DeleteFunc(s.Incidents, func(r *record) bool {
		if size <= maxBytes || r.isOpen() || r.isSent(now) {
			return false
		}
		size, s.Dropped = size-sizeOf(r), max(s.Dropped, r.Until)
		return true
	})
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
