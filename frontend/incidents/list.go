package incidents

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/cluster/duty"
	"github.com/clewtrace/clew/internal/listsort"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Query selects incidents.
type Query struct {
	// ID, if set, selects one incident, whatever its time.
	ID string
	// Start and End select the incidents that were present at any time between them.
	Start, End time.Time
	// Service, if set, selects the incidents of this service and those that affected it.
	Service string
	Limit   int
}

// History answers a Query.
type History struct {
	// Incidents has the latest start first.
	Incidents []Incident `json:"incidents"`
	// More counts the incidents that the limit has left out.
	More int `json:"more,omitempty"`
	// Retention is for how many seconds incidents are kept. Notify says whether they are sent to anybody. With
	// several tenants they are the shortest retention, and whether all have notifications.
	Retention float64 `json:"retention"`
	Notify    bool    `json:"notify"`
	// Incomplete says what is missing.
	Incomplete string `json:"incomplete,omitempty"`
}

// List returns the stored incidents of one or more tenants, as the user in the context may see them.
func (k *Keeper) List(ctx context.Context, tenants tenant.ID, q *Query) (*History, error) {
	if err := take(ctx, k.listTurns); err != nil {
		return nil, err
	}
	defer func() { <-k.listTurns }()
	h := &History{Incidents: []Incident{}, Notify: true}
	if k.o.OlderFrontend != nil && k.o.OlderFrontend() {
		h.Incomplete = "a frontend runs an earlier release, which neither stores nor sends the findings of its tenants; upgrade all frontends"
	}
	for i, id := range tenants.Each() {
		l := k.o.Limits(id).Findings
		if h.Notify = h.Notify && l.Notify && k.o.Notifier.Notifies(id); i == 0 || l.Retention.Seconds() < h.Retention {
			h.Retention = l.Retention.Seconds()
		}
		s, err := load(ctx, duty.NewState(k.o.Store, id, dutyName))
		if err != nil {
			return nil, err
		}
		s.expire(time.Now(), l.Retention)
		if q.ID == "" && s.Dropped > q.Start.UnixMilli() {
			h.Incomplete = fmt.Sprintf("incidents that ended before %s may have been removed (findings.max_bytes)", time.UnixMilli(s.Dropped+1000).UTC().Format(time.RFC3339))
		}
		if s.Incidents = slices.DeleteFunc(s.Incidents, func(r *record) bool { return !q.hasTimeOf(r) }); len(s.Incidents) == 0 {
			continue
		}
		// The tombstones are read after the state, so they include all that were in effect when the request began.
		stones, err := k.o.Tombstones(ctx, id)
		if err != nil {
			return nil, err
		}
		if k.erase(redact.NewContext(ctx, nil), id, s, stones) != nil {
			h.Incomplete = "data was deleted, and the names of services that remain could not be read; try again"
		}
		for _, r := range s.Incidents {
			if !r.restrict(redact.FromContext(ctx)) || q.Service != "" && !r.concerns(q.Service) {
				continue
			}
			if tenants.Many() {
				r.Tenant = id
			}
			h.Incidents = append(h.Incidents, r.Incident)
		}
		listsort.Sort(h.Incidents, func(a, b Incident) int { return cmp.Or(cmp.Compare(b.Since, a.Since), strings.Compare(a.ID, b.ID)) })
		if more := len(h.Incidents) - q.Limit; more > 0 {
			h.Incidents, h.More = slices.Delete(h.Incidents, q.Limit, len(h.Incidents)), h.More+more
		}
	}
	return h, nil
}

func (q *Query) hasTimeOf(r *record) bool {
	if q.ID != "" {
		return r.ID == q.ID
	}
	return r.Since < q.End.UnixMilli() && (r.isOpen() || r.Until > q.Start.UnixMilli())
}

func (r *record) concerns(service string) bool {
	return r.Finding.Service == service || r.Finding.Dependency == service || slices.Contains(r.Finding.Suffering, service)
}

// restrict reports whether a user may see an incident: only if all spans of its service are in their namespaces. It
// removes the details unless that holds for every service that the finding names.
func (r *record) restrict(user *redact.Reader) bool {
	if user == nil {
		return true
	}
	allowed := strings.Split(user.String(), ",")
	hidden := func(service string) bool {
		in := r.Namespaces[service]
		return len(in) == 0 || slices.ContainsFunc(in, func(name string) bool { return name == "" || !slices.Contains(allowed, name) })
	}
	if hidden(r.Finding.Service) {
		return false
	}
	for service := range r.Namespaces {
		if hidden(service) {
			r.reduce(Restricted)
			break
		}
	}
	return true
}
