package releasecheck

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// Side describes the calls of the version or of the baseline.
type Side struct {
	Name string `json:"name"`
	// Calls counts the stored calls from Start to End, which are Unix milliseconds. They leave out the warm-up, unless
	// one side has no other calls.
	Calls int   `json:"calls"`
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// IncidentMinutes counts the minutes from Start to End that are left out because of incidents.
	IncidentMinutes int `json:"incidentMinutes,omitempty"`
	// Calm is set together with IncidentMinutes. It is the longest time from Start to End that has none of them.
	Calm *CalmTime `json:"calm,omitempty"`

	// whole is measured together with the warm-up.
	measured, whole period
	// began is the minute of its first call since it was deployed, and warm the first one after its warm-up.
	began, warm rollups.Minute
	// skipped has the minutes of incidents that do not count.
	skipped minutes
}

func (s *Side) setPeriods(measured, whole period) {
	s.measured = measured
	s.whole = whole
	s.Start = measured.from.Time().UnixMilli()
	s.End = measured.to.Time().UnixMilli()
}

// own returns those of some series that have the side's version.
func (s *Side) own(series []rollups.Series) []rollups.Series {
	return where(series, func(one rollups.Series) bool { return versionOf(&one) == s.Name })
}

// calm returns copies of some series by minute, with the points of a period that the side does not skip.
func (s *Side) calm(p period, series []rollups.Series) []rollups.Series {
	series = slices.Clone(series)
	for i := range series {
		series[i].Points = slices.DeleteFunc(slices.Clone(series[i].Points), func(one rollups.Point) bool {
			return one.Minute < p.from || one.Minute >= p.to || s.skipped[one.Minute]
		})
	}
	return series
}

// longestCalm returns the longest part of a period that the side does not skip, for what can read only one.
func (s *Side) longestCalm(p period) period {
	parts := s.skipped.partsOutside(p)
	if len(parts) == 0 {
		return p
	}
	return slices.MaxFunc(parts, func(a, b period) int { return cmp.Compare(a.to-a.from, b.to-b.from) })
}

// findSides sets c.now and c.before, or adds the reason why it cannot.
func (c *check) findSides(ctx context.Context) error {
	timeline, err := c.readTimeline(ctx, rollups.Of(c.Start))
	if err != nil {
		return err
	}
	if timeline != nil {
		c.choose(timeline)
	} else if !c.Past {
		return nil
	}
	if c.needsEarlierCalls() {
		c.out.Reasons = nil
		timeline, err = c.readTimeline(ctx, rollups.Of(c.Earliest))
		if err != nil || timeline == nil {
			return err
		}
		c.choose(timeline)
	}
	switch {
	case timeline == nil:
	case c.before == nil && c.Baseline != "":
		c.add(lacking("No calls have the baseline %s. Check its name, or give an earlier start.", quoted(c.Baseline)))
	case c.before == nil:
		c.add(lacking("No earlier version has calls. Give an earlier start. If every release has the same %s, set by to an attribute that changes, such as %s.", c.by.Key, semconv.K8sReplicaSet))
	case !hasEnded(timeline, c.now.Name, c.end()):
	case c.Past:
		c.out.Past = true
	default:
		c.out.Tentative = true
		c.add(lacking("The version has had no calls since %s. To check an earlier rollout, set end.", clockOf(c.now.whole.to)))
	}
	return nil
}

// needsEarlierCalls reports whether a side may have calls before Start that count.
func (c *check) needsEarlierCalls() bool {
	if !c.Earliest.Before(c.Start) {
		return false
	}
	return c.before == nil || c.Past && c.now.whole.from <= c.from
}

func (c *check) end() rollups.Minute { return rollups.Of(c.End.Add(-1)) + 1 }

// readTimeline returns the calls of the service's versions where the version runs. If that is not exactly one
// place, it adds a reason and returns nil.
func (c *check) readTimeline(ctx context.Context, from rollups.Minute) (servicemap.Timeline, error) {
	c.place = &place{source: c.q, k8sNamespace: c.K8sNamespace, selected: c.Environment, revisions: map[string][]string{}}
	c.series = nil
	c.from = from
	c.reader = traffic.NewReader(c.place, c.Rules, from, c.end())
	if err := c.reader.Survey(ctx, c.tenant, c.Service.Name); err != nil {
		return nil, err
	}
	c.Service = c.reader.Name(c.Service)
	c.place.hasProxy = c.reader.Profile(c.Service).HasProxy
	if c.Environment != nil && !c.place.hasProxy { // only placeProxies needs the other environments
		c.place.environments = []string{*c.Environment}
	}
	req := rollups.Request{From: from, To: c.end(), Step: 1, By: traffic.ByService | rollups.ByEnvironment}
	var series []rollups.Series
	var err error
	for _, c.by = range fieldsOf(c.By) {
		series, err = c.read(ctx, c.rollupRequest(req))
		if err != nil || slices.ContainsFunc(series, hasVersion) {
			break
		}
	}
	if err != nil || !c.locate(series) {
		return nil, err
	}
	c.placeProxies(series)
	if c.place.environments != nil || c.place.atProxy || c.Service.Ambiguous {
		series, err = c.read(ctx, c.rollupRequest(req))
		if err != nil {
			return nil, err
		}
	}
	c.series = series
	c.profile = c.reader.Profile(c.Service)
	c.hasRevisions = slices.ContainsFunc(series, func(s rollups.Series) bool { return s.Revision != "" })
	// Spans without a version are no baseline. They may be those that the user is not allowed to see.
	timeline := timelineBy(where(series, hasVersion), versionOf)
	if named(timeline, c.Version) == "" {
		c.add(lacking("The version sends spans, but has not served a call. Probes and waits for work do not count."))
		return nil, nil
	}
	return timeline, nil
}

// fieldsOf returns the attributes that Request.By may mean, the most likely first.
func fieldsOf(by string) []storage.Field {
	if key, ok := strings.CutPrefix(by, "resource."); ok || by == semconv.ServiceVersion {
		return []storage.Field{{Of: storage.OfResource, Key: key}}
	}
	return []storage.Field{{Of: storage.OfResource, Key: by}, {Of: storage.OfSpan, Key: strings.TrimPrefix(by, "span.")}}
}

// timelineBy counts the stored requests and failed waits of some series.
func timelineBy(series []rollups.Series, nameOf func(*rollups.Series) string) servicemap.Timeline {
	timeline := servicemap.Timeline{}
	for _, s := range where(series, isEvidence) {
		name := nameOf(&s)
		for _, p := range s.Points {
			calls, errors := p.Stored()
			if isWait(s) {
				calls = errors
			}
			if calls == 0 {
				continue
			}
			if timeline[name] == nil {
				timeline[name] = servicemap.Activity{}
			}
			timeline[name][p.Minute] += calls
		}
	}
	return timeline
}

// rollupRequest completes a request. Its attributes are the version, and then spanKeys.
func (c *check) rollupRequest(r rollups.Request) *rollups.Request {
	r.Services = []string{c.Service.Name}
	r.By |= traffic.ByReason
	r.Attributes = []storage.Field{c.by}
	return traffic.Request(r)
}

// read returns the series of the service.
func (c *check) read(ctx context.Context, r *rollups.Request) ([]rollups.Series, error) {
	got, err := c.reader.Rollups(ctx, c.tenant, r)
	if err != nil {
		return nil, err
	}
	c.addCompleteness(&got.Completeness)
	return slices.DeleteFunc(got.Series, func(s rollups.Series) bool { return c.Service.Ambiguous && s.Namespace != c.Service.Namespace }), nil
}

func versionOf(s *rollups.Series) string {
	if values := s.AttributeValues(); len(values) > 0 {
		return values[0]
	}
	return ""
}

// elementsOf returns the elements of a list, such as container.image.tags, as rollups write it. It returns nil for
// another value.
func elementsOf(value string) []string {
	if !strings.HasPrefix(value, "[") || !strings.HasSuffix(value, "]") {
		return nil
	}
	return strings.Split(value[1:len(value)-1], ",")
}

func isNamed(value, name string) bool {
	return value == name || slices.Contains(elementsOf(value), name)
}

// named returns the version that has a name, or "". If several lists have it, that is the one that appeared last.
func named(t servicemap.Timeline, name string) (version string) {
	for _, other := range slices.Sorted(maps.Keys(t)) {
		if isNamed(other, name) && (version == "" || t[other].Minutes()[0] > t[version].Minutes()[0]) {
			version = other
		}
	}
	return version
}

// CalmTime is the time from Start up to End, in milliseconds since the Unix epoch.
type CalmTime struct {
	Start int64 `json:"start"`
	End   int64 `json:"end"`
}
