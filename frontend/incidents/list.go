package incidents

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Query selects incidents.
type Query struct {
	// ID, if set, selects one incident, whatever its time.
	ID string
	// Start and End select the incidents that were present at any time between them. A Start at the Unix epoch or
	// before asks for all that are stored.
	Start, End time.Time
	// Examine detects incidents in the parts of that time that the history does not cover. An ID always does.
	Examine bool
	// Count adds exact counts to the incident that ID selects, where its spans allow that.
	Count bool
	// CountedSpans has the counts come with their spans, which the history does not keep.
	CountedSpans bool
	// Firing selects the incidents whose alert fires, whatever their time.
	Firing bool
	// Service, if set, selects the incidents of this service and those that affected it.
	Service string
	// Team, if not nil, does the same for several services.
	Team  *servicemap.Team
	Limit int

	// onlyStored starts no detection, even for the incidents that a deletion has stripped.
	onlyStored bool
}

// History lists the incidents that a query selects.
type History struct {
	// Incidents has the latest start first.
	Incidents []Incident `json:"incidents"`
	// More counts the incidents that the limit has left out.
	More int `json:"more,omitempty"`
	// Hidden counts the incidents that affect no service of the selected namespaces.
	Hidden int `json:"hidden,omitempty"`
	// Retention is for how many seconds incidents are kept. Notify says whether they are sent to anybody. With
	// several tenants they are the shortest retention, and whether all have notifications.
	Retention float64 `json:"retention"`
	Notify    bool    `json:"notify"`
	// Stalled is set while an alert fires because detection has stalled, and says how far that has come.
	Stalled *notify.Delivery `json:"stalled,omitempty"`
	// ReadOnly says why the user cannot review the incident that was selected by its ID.
	ReadOnly string `json:"readOnly,omitempty"`
	// Incomplete says what is missing. It also says if incidents of the range were removed because of
	// findings.max_bytes.
	Incomplete string `json:"incomplete,omitempty"`
	// Lacks has the same as Incomplete, with a kind for each entry.
	Lacks findings.Lacks `json:"lacks,omitempty"`
}

// List returns the incidents of one or more tenants, as the user in the context may see them. source is the querier
// for that user.
func (k *Keeper) List(ctx context.Context, source frontend.Counter, tenants tenant.ID, q *Query) (*History, error) {
	h := &History{Incidents: []Incident{}, Notify: true}
	for i, id := range tenants.Each() {
		l := k.o.Limits(id).Findings
		h.Notify = h.Notify && k.notifies(id)
		found, kept, lacks, err := k.list(ctx, k.detector(source, id), q)
		if err != nil {
			return nil, err
		}
		if seconds := k.retentionOf(l).InEffect(kept).Seconds(); i == 0 || seconds < h.Retention {
			h.Retention = seconds
		}
		h.Lacks.Add(lacks...)
		h.Lacks.Add(k.addReviews(ctx, id, found)...)
		mutes := k.mutesOf(ctx, id)
		deliveries := k.deliveriesOf(ctx, id)
		if lacks.Has(findings.LackStalled) && k.notifies(id) && !tenants.Many() {
			h.Stalled = deliveries().Of(dutyName, &Alert{Labels: k.withTenant(id, stallLabels)})
		}
		for _, r := range found {
			if !r.affects(q.Team) {
				h.Hidden++
				continue
			}
			if tenants.Many() {
				r.Tenant = id
			}
			listed := r.listed()
			if r.isOpen() {
				listed.Finding.Mutes = listed.mutesAmong(mutes())
			}
			listed.Firing = r.isFiring()
			if listed.Firing {
				alert := k.firingAlert(id, r, r.standIns)
				listed.Delivery = deliveries().Of(dutyName, alert)
				listed.noteDeliveries(deliveries(), alert)
			}
			if r.isOpen() && q.ID != "" { // its page need not wait for the next round
				listed.noteMutes(deliveries())
			}
			h.Incidents = append(h.Incidents, listed)
		}
		h.cut(q.Limit)
	}
	h.Incomplete = h.Lacks.String()
	return h, nil
}

// cut sorts the incidents, and keeps at most limit. Minor ones go first, so that they hide no harm, and then the oldest.
func (h *History) cut(limit int) {
	latestFirst := func(a, b Incident) int { return cmp.Or(cmp.Compare(b.Since, a.Since), strings.Compare(a.ID, b.ID)) }
	if more := len(h.Incidents) - limit; more > 0 {
		slices.SortFunc(h.Incidents, func(a, b Incident) int {
			return cmp.Or(cmpbool.FalseFirst(a.Finding.Severity == findings.Minor, b.Finding.Severity == findings.Minor), latestFirst(a, b))
		})
		h.Incidents = slices.Delete(h.Incidents, limit, len(h.Incidents))
		h.More += more
	}
	slices.SortFunc(h.Incidents, latestFirst)
}

// list returns the incidents of one tenant, the record of their retention, and what they lack.
func (k *Keeper) list(ctx context.Context, d *detector, q *Query) (found []*incident, kept retention.Limit, lacks findings.Lacks, err error) {
	user := redact.FromContext(ctx)
	s, lacks, err := k.read(ctx, d.id, func(r *incident) bool {
		isCurrent := r.isOpen() || r.isFiring()
		return isCurrent || r.PartOf != "" || q.selects(r)
	})
	if err != nil {
		return nil, kept, nil, err
	}
	kept = s.Retention
	if q.ID == "" {
		lacks.Add(k.warningsOf(d.id, s)...)
	}
	if q.ID == "" && s.Dropped > q.Start.UnixMilli() {
		lacks.Add(findings.NewLack(findings.LackRemoved, "incidents that ended before %s may have been removed (findings.max_bytes)", time.UnixMilli(s.Dropped+1000).UTC().Format(time.RFC3339)))
	}
	s.Incidents = slices.DeleteFunc(s.Incidents, func(r *incident) bool { return !r.restrict(user) })
	now := time.Now()
	asked := findings.Period{Start: q.Start, End: earlier(q.End, now)}
	lately := now.Add(-2*k.cfg.HistoryInterval - k.o.QueryOffset)
	var gaps, late []findings.Period
	since, isID := sinceOf(q.ID)
	stored := s.find(q.selects)
	isLookup := isID && stored == nil && since.Before(now)
	switch {
	case isLookup:
		s = &state{Applied: s.Applied, unsettled: s.unsettled}
		gaps = []findings.Period{{Start: since.Add(-sameStart), End: since.Add(3 * sameStart)}, {Start: now.Add(-time.Minute), End: now}}
	case q.onlyStored:
		lacks.Add(s.Examined.lacksIn(asked)...)
		if q.Start.Unix() > 0 {
			lacks.Add(s.Examined.unrecordedIn(asked, lately, "the Incidents tab may show more for that time")...)
		}
	case user != nil:
		if q.ID == "" && q.Examine {
			lacks.Add(findings.NewLack(findings.LackOnlyStored, "only stored incidents are listed for a user who is restricted to namespaces"))
		}
	case q.ID != "" && stored != nil && stored.isOpen():
		gaps = k.gapAfter(s, findings.Period{Start: now.Add(-time.Hour), End: now})
	case q.ID == "" && q.Examine:
		late, err = s.Examined.gapsIn(ctx, d, asked)
		if err != nil {
			return nil, kept, nil, err
		}
		gaps = slices.Concat(late, k.gapAfter(s, asked))
		lacks.Add(s.Examined.lacksIn(asked)...)
	case q.ID == "" && q.Start.Unix() > 0:
		lacks.Add(s.Examined.unrecordedIn(asked, lately, "add examine=true to detect the incidents that are not stored")...)
		lacks.Add(s.Examined.lacksIn(asked)...)
	}
	if user == nil && !q.onlyStored {
		gaps = append(gaps, s.periodsOf(now, func(r *incident) bool { return r.Recompute && q.selects(r) })...)
	}
	if request := s.request(gaps, now); len(request.Gaps) > 0 {
		request.Causes = true
		var a *observed
		if isLookup && user == nil {
			a, err = k.lookUp(ctx, d, s, q.ID, request)
		} else {
			a, err = k.examine(ctx, d, s, request)
		}
		if err != nil {
			return nil, kept, nil, err
		}
		s.advance(k.observation(a, late))
		lacks.Add(a.Lacks...)
		if !a.Completeness.Complete() {
			lacks.Add(LacksOfSources(a.Completeness)...)
		}
	}
	if isLookup {
		s.rename(q.ID)
	}
	if q.ID != "" && stored != nil && user == nil {
		stored.CostlyCount = stored.Counts == nil && s.isCostlyToCount(stored)
	}
	if q.Count && q.ID != "" && user == nil { // a restricted user's querier would show only parts of the traces
		if err := k.count(ctx, d, s, s.find(q.selects), q.CountedSpans); err != nil {
			return nil, kept, nil, err
		}
	}
	s.joinSpells()
	for _, r := range s.Incidents {
		if r.isFiring() {
			r.standIns = s.standInsOf(r)
		}
	}
	return slices.DeleteFunc(s.Incidents, func(r *incident) bool {
		return r.PartOf != "" || !r.isListed() && q.ID == "" || !q.selects(r) || !r.concerns(ctx, q.Service)
	}), kept, lacks, nil
}

func (q *Query) selects(r *incident) bool {
	if q.ID != "" {
		return r.ID == q.ID
	}
	if q.Firing {
		return r.isFiring()
	}
	return r.Since < q.End.UnixMilli() && (r.isOpen() || r.Until > q.Start.UnixMilli())
}

// concerns reports whether an incident is in the environment of a context, and affects a service unless that is "".
func (r *incident) concerns(ctx context.Context, service string) bool {
	f := r.Finding
	if environment, selected := frontend.EnvironmentOf(ctx); selected && !isIn(f, environment) {
		return false
	}
	service = cmp.Or(r.Sidecars[service], service)
	_, names := r.Namespaces[service]
	return service == "" || names || f.Service == service || f.Dependency == service || slices.Contains(f.Suffering, service)
}

// restrict reports whether a user may see an incident: only if all spans of its service are in their namespaces. It
// removes the details unless that holds for every service that the finding names.
func (r *incident) restrict(user *redact.Reader) bool {
	if user == nil {
		return true
	}
	r.hideReceivers()
	hidden := hiddenFrom(user, r.Namespaces)
	if slices.ContainsFunc(r.Finding.Affected.Named(), hiddenFrom(user, r.AffectedIn)) {
		r.Finding = r.Finding.Copy()
		r.Finding.Affected = nil
	}
	r.Owners = slices.DeleteFunc(r.Owners, func(o owner) bool { return hidden(o.Of) })
	if r.Finding.Place != nil {
		return r.restrictPlace(hidden)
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
	maps.DeleteFunc(r.Sidecars, func(_, service string) bool { return hidden(service) }) // their names have namespaces
	return true
}

// hiddenFrom returns a test for the services that are, or may be, in a namespace that a user does not see.
func hiddenFrom(user *redact.Reader, namespaces map[string][]string) func(service string) bool {
	return func(service string) bool {
		in := namespaces[service]
		return len(in) == 0 || slices.ContainsFunc(in, func(name string) bool { return !user.Sees(name) })
	}
}

// mutesAmong returns the IDs of the mutes that select an incident.
func (i *Incident) mutesAmong(mutes []notify.Mute) (ids []string) {
	for _, m := range mutes {
		if i.EndOfMutes([]notify.Mute{m}) != 0 {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// mutesOf returns a function that reads the mutes of a tenant once. k may be nil.
func (k *Keeper) mutesOf(ctx context.Context, id tenant.ID) func() []notify.Mute {
	return sync.OnceValue(func() []notify.Mute {
		if k == nil {
			return nil
		}
		return k.o.Notifier.Mutes(ctx, id)
	})
}
