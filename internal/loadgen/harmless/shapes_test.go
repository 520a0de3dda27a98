package harmless

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage/semconv"
)

// during returns the spans that start between two fractions of the traffic's length.
func (s *sample) during(spans []*span, from, to float64) []*span {
	return where(spans, func(one *span) bool {
		fraction := float64(one.start().Sub(s.start)) / float64(s.length())
		return from <= fraction && fraction < to
	})
}

func distinct(spans []*span, of func(*span) string) []string {
	values := map[string]bool{}
	for _, s := range spans {
		values[of(s)] = true
	}
	return slices.Sorted(maps.Keys(values))
}

func nameOf(s *span) string        { return s.process.name() }
func instanceOf(s *span) string    { return s.process.text(instanceID) }
func versionOf(s *span) string     { return s.process.version() }
func environmentOf(s *span) string { return s.process.environment() }

func took(s *span) time.Duration { return s.end().Sub(s.start()) }

func meanTime(spans []*span) time.Duration {
	var sum time.Duration
	for _, s := range spans {
		sum += took(s)
	}
	return sum / time.Duration(len(spans))
}

// only keeps the spans of some services, so that a change cannot choose others.
func (s *sample) only(services ...string) *sample {
	c := read(s.t, s.seed, s.source)
	c.spans = where(c.spans, func(one *span) bool { return slices.Contains(services, nameOf(one)) })
	c.records = nil
	pushes, err := c.encode()
	must(s.t, err)
	return read(s.t, s.seed, pushes)
}

func TestProbes(t *testing.T) {
	original := generate(t, 6*time.Minute, 30).only("edge", "storefront", "identity")
	changed := original.with(Probes)
	probes := changed.addedTo(original)
	agents := distinct(probes, func(s *span) string { return s.text(semconv.UserAgent...) })
	if len(agents) != 4 || !slices.Contains(agents, kubeletAgent) {
		t.Errorf("want kubelet, two balancers and gRPC without an agent, got %q", agents)
	}
	for _, key := range []string{"http.user_agent", "user_agent.original"} {
		if !slices.ContainsFunc(probes, func(s *span) bool { return s.text(key) != "" }) {
			t.Errorf("no probe has %s", key)
		}
	}
	unreadyUntil := map[*process]time.Time{}
	for _, s := range probes {
		isHealthCheck := s.isGRPC() && s.Name() == "grpc.health.v1.Health/Check"
		if !s.isServer() || !s.ParentSpanID().IsEmpty() || !s.isHTTP() && !isHealthCheck || s.hasFailed() != (requestOf(s).status == 503) {
			t.Fatalf("no probe: %v", s)
		}
		if s.hasFailed() {
			unreadyUntil[s.process] = later(unreadyUntil[s.process], s.start())
		}
	}
	for key, was := range original.byKey {
		is := changed.byKey[key]
		if is.entry().start().Before(unreadyUntil[is.process]) || is.entry().key() != was.entry().key() {
			t.Fatalf("%v is in a pod that is not ready, or apart from its request", is)
		}
	}
	for _, ofService := range groupBy(probes, nameOf) {
		pods := func(from, to float64) int { return len(distinct(changed.during(ofService, from, to), instanceOf)) }
		if got := []int{pods(0, 0.4), pods(0.76, 0.85), pods(0.9, 1)}; !slices.Equal(got, []int{20, 10, 20}) {
			t.Errorf("%s has %v pods, want it to scale in and out", nameOf(ofService[0]), got)
		}
		failed := where(ofService, (*span).hasFailed)
		if len(changed.during(failed, 0, 0.4)) > 0 || len(changed.during(failed, 0.4, 0.7)) == 0 {
			t.Errorf("want the probes of %s to fail first in the rollout", nameOf(ofService[0]))
		}
		before := distinct(changed.during(ofService, 0, 0.4), versionOf)
		after := distinct(changed.during(ofService, 0.7, 1), versionOf)
		if len(before) != 1 || len(after) != 1 || before[0] == after[0] {
			t.Errorf("the versions are %q and then %q", before, after)
		}
	}
}

func TestProbesLeaveFaultsInPlace(t *testing.T) {
	down := loadgen.Fault{Kind: loadgen.Down, Service: "catalog", From: dawn.Add(2 * time.Minute), Until: dawn.Add(4 * time.Minute)}
	release := loadgen.Fault{Kind: loadgen.Deploy, Service: "identity", Version: "9.0.0", From: down.From}
	original := generate(t, 6*time.Minute, 40, down, release).only("catalog", "identity")
	changed := original.with(Probes)
	for _, s := range changed.addedTo(original) {
		if nameOf(s) == "catalog" && s.start().After(down.From.Add(10*time.Second)) && s.start().Before(down.Until) {
			t.Fatalf("a service that is down answers %v", s)
		}
		if versionOf(s) == release.Version && s.start().Before(release.From) {
			t.Fatalf("a version that is not yet released answers %v", s)
		}
	}
	for key, was := range original.byKey {
		if nameOf(was) == "identity" && versionOf(changed.byKey[key]) != versionOf(was) {
			t.Fatalf("%v has lost its version", was)
		}
	}
}

func TestSidecars(t *testing.T) {
	down := loadgen.Fault{Kind: loadgen.Down, Service: "catalog", From: dawn.Add(time.Minute)}
	original := generate(t, 2*time.Minute, 15, down)
	requests := where(slices.Collect(maps.Values(original.byKey)), (*span).isRequest)
	for _, arrangement := range arrangements {
		changed := original.with(arrangement)
		added := where(slices.Collect(maps.Values(changed.byKey)), func(s *span) bool { return original.byKey[s.key()] == nil })
		for _, s := range added {
			checkHop(t, s, arrangement)
		}
		inbound := where(added, (*span).isServer)
		refused := where(inbound, func(s *span) bool { return s.text("response_flags") == "UF" && s.hasFailed() && s.children == nil })
		if len(inbound)-len(refused) != len(requests) {
			t.Errorf("%s: %d inbound spans and %d refusals for %d requests", arrangement, len(inbound), len(refused), len(requests))
		}
		if !slices.ContainsFunc(refused, func(s *span) bool { return s.text("istio.canonical_service") == "catalog" }) {
			t.Errorf("%s: the sidecar of the service that is down does not answer", arrangement)
		}
		if arrangement == SidecarsOnly {
			if len(added) != len(changed.byKey) || len(changed.records) > 0 {
				t.Error("an application has sent something")
			}
			continue
		}
		for _, was := range requests {
			is := changed.byKey[was.key()]
			hop := is.parent
			if !hop.isServer() || hop.start().After(is.start()) || hop.end().Before(is.end()) || is.Flags()&flagRemote == 0 ||
				hop.text("istio.canonical_revision") != versionOf(is) || is.isGRPC() && hop.hasFailed() != is.hasFailed() {
				t.Fatalf("%v\nis below %v", is, hop)
			}
			if was.parent != nil && hop.parent.parent.key() != was.parent.key() {
				t.Fatalf("%v is not two spans below its call", is)
			}
		}
	}

	mixed := where(original.with(SidecarsSameName, SidecarsOwnName).spans, (*span).isProxy)
	if named := where(mixed, func(s *span) bool { return strings.Contains(nameOf(s), ".") }); len(named) == 0 || len(named) == len(mixed) {
		t.Errorf("%d of %d spans of two arrangements have a name of their own", len(named), len(mixed))
	}
	if _, err := Apply(original.with(SidecarsOwnName).source, Options{Changes: []Change{SidecarsOwnName}}); err == nil {
		t.Error("a mesh got a second set of sidecars")
	}
}

func checkHop(t *testing.T, s *span, arrangement Change) {
	name := s.text("istio.canonical_service")
	if arrangement != SidecarsSameName {
		name += "." + s.text("istio.namespace")
	}
	status, _ := s.Attributes().Get("http.status_code")
	if !s.isProxy() || nameOf(s) != name || (versionOf(s) != "") != (arrangement == SidecarsSameName) || status.Str() == "" || s.Flags() != 0 ||
		!strings.Contains(s.Name(), ".svc.cluster.local:") || strings.HasPrefix(s.text("upstream_cluster"), "inbound|") != s.isServer() {
		t.Fatalf("%s: no span of Istio: %v", arrangement, s)
	}
	if arrangement == SidecarsOnly && s.parent != nil && s.parent.isServer() == s.isServer() {
		t.Fatalf("%v\nis below %v", s, s.parent)
	}
}

func TestProbesBehindSidecars(t *testing.T) {
	original := generate(t, 2*time.Minute, 10).only("storefront")
	added := original.with(Probes, SidecarsOnly).addedTo(original)
	agents := distinct(added, func(s *span) string { return s.text("user_agent") })
	if slices.Contains(agents, kubeletAgent) || !slices.ContainsFunc(balancers, func(p prober) bool { return slices.Contains(agents, p.agent) }) {
		t.Errorf("want the sidecar to see a balancer and not kubelet, got %q", agents)
	}
}

func TestNestedServers(t *testing.T) {
	original := generate(t, time.Minute, 30)
	changed := original.with(NestedServers)
	added := changed.addedTo(original)
	if want := where(original.spans, func(s *span) bool { return s.isServer() && s.isHTTP() && s.process.name() != "edge" }); len(added) != len(want) {
		t.Errorf("%d spans for %d requests", len(added), len(want))
	}
	for _, inner := range added {
		outer := inner.parent
		if !inner.isServer() || !outer.isServer() || inner.process != outer.process || inner.Flags() != flagSampled|flagKnowsRemote ||
			requestOf(inner) != requestOf(outer) || inner.hasFailed() != outer.hasFailed() || inner.start().Before(outer.start()) ||
			len(inner.children) != len(original.byKey[outer.key()].children) {
			t.Fatalf("%v\nis below %v", inner, outer)
		}
	}
	if marks := distinct(added, func(s *span) string { return s.text("fastify.root", "next.span_type") }); len(marks) != 2 || marks[0] == "" {
		t.Errorf("the frameworks are %q", marks)
	}
}

func TestIdlePolls(t *testing.T) {
	original := generate(t, 30*time.Minute, 2)
	changed := original.with(IdlePolls)
	added := changed.addedTo(original)
	for _, w := range workers("", 0) {
		polls := where(added, func(s *span) bool { return nameOf(s) == w.service && s.Name() == w.poll && s.parent == nil })
		jobs := where(added, func(s *span) bool { return nameOf(s) == w.service && s.Name() != w.poll })
		ratio := func(spans []*span) float64 {
			return float64(meanTime(changed.during(spans, 0.7, 1))) / float64(meanTime(changed.during(spans, 0, 0.5)))
		}
		if ratio(polls) < 2 || ratio(jobs) > 1.2 || environmentOf(polls[0]) != "production" {
			t.Errorf("%s: polls take %.1f times as long, and jobs %.1f times; want only longer polls", w.service, ratio(polls), ratio(jobs))
		}
		if (jobs[0].parent != nil) != w.wrapsJobs {
			t.Errorf("%v is below %v", jobs[0], jobs[0].parent)
		}
		if slices.ContainsFunc(polls, func(s *span) bool { return s.hasFailed() || took(s) > w.timeout+10*roundTrip }) {
			t.Errorf("%s: a poll fails, or outlasts its timeout", w.service)
		}
	}
	hostOf := func(s *span) string { return s.text(semconv.CalledHost...) }
	lists := where(added, func(s *span) bool { return s.Name() == "brpop" && s.Kind() == ptrace.SpanKindClient })
	if !slices.Contains(distinct(original.spans, hostOf), hostOf(lists[0])) {
		t.Errorf("%v does not wait at a Redis of the traffic", lists[0])
	}
	if !slices.ContainsFunc(lists, func(s *span) bool { return took(s) == 5*time.Second }) {
		t.Error("no poll has timed out")
	}
}

func TestColdStarts(t *testing.T) {
	original := generate(t, 4*time.Minute, 15)
	changed := original.with(ColdStarts)
	calls := where(changed.spans, func(s *span) bool { return s.text("faas.coldstart") != "" })
	cold := where(calls, func(s *span) bool { return s.text("faas.coldstart") == "true" })
	if len(cold) == 0 || len(cold) > len(calls)/5 || len(distinct(calls, nameOf)) != 1 {
		t.Fatalf("%d of %d calls of %q are cold", len(cold), len(calls), distinct(calls, nameOf))
	}
	for _, s := range cold {
		delay := took(s) - took(original.byKey[s.key()])
		if delay < coldStartTime/4 || s.parent != nil && took(s.parent)-took(original.byKey[s.parent.key()]) != delay {
			t.Fatalf("%v took %v longer, and its caller must have waited as long", s, delay)
		}
	}
}

func TestAddedEnvironments(t *testing.T) {
	down := loadgen.Fault{Kind: loadgen.Down, Service: "identity", From: dawn.Add(90 * time.Second)}
	original := generate(t, 5*time.Minute, 15, down)
	for change, stays := range map[Change]bool{NewEnvironment: true, Preview: false} {
		changed := original.apply(Options{Changes: []Change{change}, Seed: original.seed, CalmUntil: down.From})
		added := changed.addedTo(original)
		if names := distinct(added, environmentOf); len(names) != 1 || names[0] == "production" {
			t.Errorf("%s: the added spans are in %q", change, names)
		}
		isIn := func(from, to float64) bool { return len(changed.during(added, from, to)) > 0 }
		if isIn(0, 0.4) || !isIn(0.6, 0.75) || isIn(0.85, 1) != stays {
			t.Errorf("%s: its spans last from %v to %v", change, added[0].start(), added[len(added)-1].start())
		}
		if failed := where(added, (*span).hasFailed); len(failed) > len(added)/10 || !slices.Contains(distinct(added, nameOf), "identity") {
			t.Errorf("%s: the fault was copied: %d of %d spans fail", change, len(failed), len(added))
		}
		pods := distinct(original.spans, instanceOf)
		if slices.ContainsFunc(distinct(added, instanceOf), func(pod string) bool { return slices.Contains(pods, pod) }) {
			t.Errorf("%s: a pod is in two environments", change)
		}
	}
}

func TestRenamedEnvironment(t *testing.T) {
	changed := generate(t, 5*time.Minute, 10).with(RenamedEnvironment)
	r := changed.result.Renaming
	before := distinct(where(changed.spans, func(s *span) bool { return s.start().Before(r.Start) }), environmentOf)
	after := distinct(where(changed.spans, func(s *span) bool { return s.entry().start().After(r.End) }), environmentOf)
	if !slices.Equal(before, []string{"production"}) || !slices.Equal(after, []string{r.New}) || r.New == r.Old {
		t.Errorf("the environments are %q and then %q, for %+v", before, after, r)
	}
}
