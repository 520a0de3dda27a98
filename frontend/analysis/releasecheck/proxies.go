package releasecheck

import (
	"context"
	"math"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

var serviceVersion = storage.Field{Of: storage.OfResource, Key: semconv.ServiceVersion}

func isServer(s rollups.Series) bool {
	return derived.KindOf(s.Facts, s.Kind) == int32(ptrace.SpanKindServer)
}

// versionsOfRevisions returns the version whose service.version equals each revision, or "" if several have it. The
// last attribute of the series is service.version.
func versionsOfRevisions(series []rollups.Series) map[string]string {
	revisions := map[string]bool{}
	for _, s := range series {
		revisions[s.Revision] = s.Revision != ""
	}
	versions := map[string]string{}
	for _, s := range where(where(series, isOfApplication), isServer) {
		values := s.AttributeValues()
		version := values[0]
		revision := values[len(values)-1]
		if !revisions[revision] {
			return nil // its sidecars may have the revision of another version
		}
		if other, ok := versions[revision]; ok && other != version {
			version = ""
		}
		versions[revision] = version
	}
	return versions
}

// placeProxies adds the proxies without an environment to the place, if it is the home of the application and of the
// version. Otherwise it sets c.unplaced. The series are those of all environments.
func (c *check) placeProxies(series []rollups.Series) {
	c.unplaced = nil
	p := c.place
	if !p.hasProxy || p.environments == nil || slices.Contains(p.environments, "") {
		return
	}
	application := where(series, isOfApplication)
	version := preferring(application, func(s rollups.Series) bool { return isNamed(versionOf(&s), c.Version) })
	if p.isHomeOf(application) && p.isHomeOf(version) {
		p.environments = append(p.environments, "")
		return
	}
	c.unplaced = where(where(series, isRequest), isServer)
}

func (p *place) isHomeOf(series []rollups.Series) bool {
	spread := traffic.Spread{}
	for _, s := range series {
		if slices.Contains(p.environments, s.Environment) {
			s.Environment = p.environments[0]
		}
		spread[s.Environment] += s.Total().Calls
	}
	return spread.IsHome(p.environments[0])
}

func (p period) sampleOf(series []rollups.Series) (sum traffic.Sample) {
	for _, s := range series {
		for i := range s.Points {
			if m := s.Points[i].Minute; p.from <= m && m < p.to {
				sum.AddPoint(&s.Points[i])
			}
		}
	}
	return sum
}

// doubtSurplus keeps the version from passing if one layer has more failures than another in a period, beyond their
// share before the version started, and they would break its limit. format takes their number.
func (c *check) doubtSurplus(all *calls, during period, layer, other []rollups.Series, format string) {
	now := during.sampleOf(layer)
	surplus := now.Errors - during.sampleOf(other).Errors
	earlier := period{hourBefore(c.now.whole.from), c.now.whole.from}
	before := earlier.sampleOf(c.before.calm(earlier, layer))
	if before.Calls > 0 && c.now.whole.to-c.now.whole.from < longest { // a longer run reaches into the earlier period
		usual := max(before.Errors-earlier.sampleOf(c.before.calm(earlier, other)).Errors, 0) / before.Calls * now.Calls
		surplus -= usual + ruledOutAt*math.Sqrt(usual)
	}
	if now.StoredErrors >= minBad && surplus >= max(minBad, maxRise*all.standIns.total.now.Calls) {
		c.add(lacking(format, now.StoredErrors))
	}
}

// doubtUnplaced looks at the failures that only proxies without an environment show.
func (c *check) doubtUnplaced(all *calls) {
	proxies := where(c.unplaced, func(s rollups.Series) bool {
		return !isOfApplication(s) && s.Environment == "" && (!hasVersion(s) || versionOf(&s) == c.now.Name)
	})
	application := where(c.unplaced, func(s rollups.Series) bool { return isOfApplication(s) && s.Environment != "" })
	if slices.ContainsFunc(proxies, hasVersion) {
		application = where(application, func(s rollups.Series) bool { return versionOf(&s) == c.now.Name })
	}
	c.doubtSurplus(all, c.now.measured, proxies, application, "%.0f calls have failed in proxies whose spans name no environment, so they may be this version's.")
}

// doubtApplication looks at the failures that no proxy shows, if only proxies name versions.
func (c *check) doubtApplication(ctx context.Context, all *calls) error {
	if !c.place.atProxy {
		return nil
	}
	from := max(hourBefore(c.now.whole.from), min(rollups.Of(c.Earliest), c.now.whole.from))
	req := c.rollupRequest(rollups.Request{From: from, To: c.now.whole.to, Step: 1, By: traffic.ByService})
	// All spans have this attribute, so the place keeps those of the application, and they are the requests.
	req.Attributes[0] = storage.Field{Of: storage.OfResource, Key: semconv.ServiceName}
	series, err := c.read(ctx, req)
	if err != nil {
		return err
	}
	proxies := where(series, func(s rollups.Series) bool { return !isOfApplication(s) && s.Role == derived.RoleRepeat })
	c.doubtSurplus(all, c.now.measured, where(where(series, isOfApplication), isEvidence), proxies,
		"%.0f requests have failed in the application, more than its proxies show. Its spans name no version, so they may be this one's.")
	return nil
}
