package releasecheck

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/analysis/servicemap"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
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

	// whole is measured together with the warm-up.
	measured, whole period
}

// findSides sets c.now and c.before, or adds the reason why it cannot.
func (c *check) findSides(ctx context.Context) error {
	timeline, err := c.readTimeline(ctx, rollups.Of(c.Start))
	if err != nil || timeline == nil {
		return err
	}
	c.choose(timeline)
	if c.before == nil && c.Earliest.Before(c.Start) {
		timeline, err = c.readTimeline(ctx, rollups.Of(c.Earliest))
		if err != nil || timeline == nil {
			return err
		}
		c.choose(timeline)
	}
	switch {
	case c.before == nil && c.Baseline != "":
		c.add(lacking("No calls have the baseline %s. Check its name, or give an earlier start.", quoted(c.Baseline)))
	case c.before == nil:
		c.add(lacking("No earlier version has calls. Give an earlier start. If every release has the same %s, set by to an attribute that changes, such as %s.", c.By, semconv.K8sReplicaSet))
	case hasEnded(timeline, c.now.Name, c.end()):
		c.add(lacking("The version has had no calls since %s. To check an earlier rollout, set end.", c.now.whole.to.Time().UTC().Format("2006-01-02 15:04 UTC")))
	}
	return nil
}

func (c *check) end() rollups.Minute { return rollups.Of(c.End.Add(-1)) + 1 }

// readTimeline returns the calls of the service's versions where the version runs. If that is not exactly one
// place, it adds a reason and returns nil.
func (c *check) readTimeline(ctx context.Context, from rollups.Minute) (servicemap.Timeline, error) {
	req := c.rollupRequest(rollups.Request{From: from, To: c.end(), Step: 1, By: traffic.ByService | rollups.ByEnvironment})
	series, err := c.read(ctx, req)
	if err != nil {
		return nil, err
	}
	own := slices.DeleteFunc(slices.Clone(series), func(s rollups.Series) bool { return !isNamed(versionOf(&s), c.Version) })
	if len(own) == 0 {
		c.add(lacking("The service %s has no spans whose %s is %s.", quoted(c.Service.Name), c.By, quoted(c.Version)))
		return nil, nil
	}
	place := own[0].Key
	inOtherEnvironment := func(s rollups.Series) bool { return s.Environment != place.Environment }
	inOtherNamespace := func(s rollups.Series) bool { return s.Namespace != place.Namespace }
	switch {
	case slices.ContainsFunc(own, inOtherEnvironment):
		c.add(lacking("The version runs in several environments. Set environment to one, such as %s.", quoted(cmp.Or(place.Environment, derived.NoEnvironment))))
		return nil, nil
	case slices.ContainsFunc(own, inOtherNamespace):
		c.add(lacking("Services in several namespaces have this name and version. Set serviceNamespace to one, such as %s.", quoted(place.Namespace)))
		return nil, nil
	}
	if slices.ContainsFunc(series, inOtherEnvironment) {
		c.environment, c.out.Environment = &place.Environment, cmp.Or(place.Environment, derived.NoEnvironment)
	}
	if slices.ContainsFunc(series, inOtherNamespace) {
		c.Service.Namespace, c.Service.Ambiguous = place.Namespace, true
	}
	series = slices.DeleteFunc(series, func(s rollups.Series) bool { return inOtherEnvironment(s) || inOtherNamespace(s) })
	return c.timelineOf(series), nil
}

// timelineOf returns the calls in the series of one place. If the version has none, it adds a reason and returns nil.
func (c *check) timelineOf(series []rollups.Series) servicemap.Timeline {
	c.incoming = slices.ContainsFunc(series, func(s rollups.Series) bool { return traffic.IsIncoming(s.Kind) })
	timeline := servicemap.Timeline{}
	for _, s := range series {
		name := versionOf(&s)
		// Spans without a version are no baseline. They may be those that the user is not allowed to see.
		if name == "" || !c.hasCalls(&s) {
			continue
		}
		if timeline[name] == nil {
			timeline[name] = servicemap.Activity{}
		}
		timeline[name].Add(s.Points)
	}
	if named(timeline, c.Version) == "" {
		c.add(lacking("The version sends spans, but has not served a call."))
		return nil
	}
	return timeline
}

// rollupRequest completes a request. Its attributes are the version, and then spanKeys.
func (c *check) rollupRequest(r rollups.Request, spanKeys ...string) *rollups.Request {
	r.Services, r.Environment = []string{c.Service.Name}, c.environment
	r.Attributes = []storage.Field{{Of: storage.OfResource, Key: c.By}}
	for _, key := range spanKeys {
		r.Attributes = append(r.Attributes, storage.Field{Of: storage.OfSpan, Key: key})
	}
	return traffic.Request(r)
}

// read returns the series of the service.
func (c *check) read(ctx context.Context, r *rollups.Request) ([]rollups.Series, error) {
	got, err := c.q.Rollups(ctx, c.tenant, r)
	if err != nil {
		return nil, err
	}
	c.addCompleteness(&got.Completeness)
	return slices.DeleteFunc(got.Series, func(s rollups.Series) bool { return c.Service.Ambiguous && s.Namespace != c.Service.Namespace }), nil
}

// hasCalls reports whether the spans of a series are calls of the service. isCall is the same as a condition.
func (c *check) hasCalls(s *rollups.Series) bool { return !c.incoming || traffic.IsIncoming(s.Kind) }

func (c *check) isCall() string {
	if c.incoming {
		return "(kind = server || kind = consumer)"
	}
	return "true"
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

var (
	plainKey    = regexp.MustCompile(`^\w+(\.\w+)*$`)
	plainNumber = regexp.MustCompile(`^(0|[1-9]\d{0,17})(\.\d+)?$`)
)

// spansOf returns the TraceQL condition for all spans of a side. It can be an operand of &&.
func (c *check) spansOf(s *Side) string {
	field := "resource." + c.By
	if !plainKey.MatchString(c.By) {
		field = "resource." + strconv.Quote(c.By)
	}
	is := func(value string) string {
		if plainNumber.MatchString(value) { // rollups do not tell a number from its text
			return fmt.Sprintf("(%[1]s = %[2]q || %[1]s = %[2]s)", field, value)
		}
		return field + " = " + strconv.Quote(value)
	}
	version := is(s.Name)
	var elements []string
	for _, element := range elementsOf(s.Name) {
		elements = append(elements, is(element))
	}
	if len(elements) > 0 {
		version = "(" + version + " || (" + strings.Join(elements, " && ") + "))"
	}
	where := c.Service.Condition() + " && " + version
	if c.environment != nil {
		where += fmt.Sprintf(" && %s", (*traceql.Filter)(nil).InEnvironment(*c.environment).Expr)
	}
	return where
}
