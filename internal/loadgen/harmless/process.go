package harmless

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/clewtrace/clew/storage/semconv"
)

const instanceID = "service.instance.id"

// process is one resource. All its spans and records share it.
type process struct {
	pcommon.Resource
	schemaURL string
}

// serviceKey identifies a service in one environment.
type serviceKey struct{ environment, name string }

func (p *process) text(keys ...string) string { return firstText(p.Attributes(), keys) }

func (p *process) name() string    { return p.text(semconv.ServiceName) }
func (p *process) version() string { return p.text(semconv.ServiceVersion) }

func (p *process) environment() string { return p.text(semconv.Environment, semconv.OldEnvironment) }

func (p *process) service() serviceKey { return serviceKey{p.environment(), p.name()} }

func (p *process) namespace() string {
	return cmp.Or(p.text(semconv.K8sNamespace, semconv.ServiceNamespace), "default")
}

// neighbor returns another process in the same place. It has the attributes that a Collector adds to everything from
// there, and the given ones.
func (p *process) neighbor(own attributes) *process {
	n := &process{Resource: pcommon.NewResource()}
	for _, key := range []string{semconv.Environment, semconv.OldEnvironment, semconv.CloudRegion, semconv.K8sCluster} {
		attributes{key: p.text(key)}.putInto(n.Attributes())
	}
	own.putInto(n.Attributes())
	return n
}

func (p *process) clone() *process {
	c := &process{Resource: pcommon.NewResource(), schemaURL: p.schemaURL}
	p.CopyTo(c.Resource)
	return c
}

// replica returns the same program in another pod.
func (p *process) replica(d dice) *process {
	r := p.clone()
	id := d.traceID().String()
	r.Attributes().PutStr(instanceID, id)
	r.replace("k8s.pod.uid", id)
	r.replace("container.id", id)
	pod := fmt.Sprintf("%s-%s-%s", p.name(), id[:9], id[9:14])
	if !r.replace(semconv.K8sPod, pod) {
		r.replace(semconv.HostName, pod)
	}
	return r
}

// replace sets an attribute if the process has it, and reports whether it does.
func (p *process) replace(key, value string) bool {
	_, ok := p.Attributes().Get(key)
	if ok {
		p.Attributes().PutStr(key, value)
	}
	return ok
}

// setEnvironment keeps the name of the attribute that the process uses.
func (p *process) setEnvironment(name string) {
	if !p.replace(semconv.OldEnvironment, name) || p.text(semconv.Environment) != "" {
		p.Attributes().PutStr(semconv.Environment, name)
	}
}

// requestsByService returns the requests of each service that has any, the busiest service first.
func (t *traffic) requestsByService() [][]*span {
	requests := slices.DeleteFunc(slices.Clone(t.spans), func(s *span) bool { return !s.isRequest() })
	return largestFirst(groupBy(requests, func(s *span) serviceKey { return s.process.service() }))
}

// mainProcess returns a process of the environment that has the most spans.
func (t *traffic) mainProcess() *process {
	environments := groupBy(t.spans, func(s *span) string { return s.process.environment() })
	return largestFirst(environments)[0][0].process
}

func largestFirst(groups [][]*span) [][]*span {
	slices.SortStableFunc(groups, func(a, b []*span) int { return len(b) - len(a) })
	return groups
}

// cached returns a function that calls compute once for each process.
func cached[T any](compute func(*process) T) func(*process) T {
	known := map[*process]T{}
	return func(p *process) T {
		value, ok := known[p]
		if !ok {
			value = compute(p)
			known[p] = value
		}
		return value
	}
}

// work is what a process does for one request.
type work struct {
	trace pcommon.TraceID
	start time.Time
}

// move lets choose give each span and record to another process. All that a process does for one request stays together.
func (t *traffic) move(choose func(*process, work) *process) {
	starts := make(map[spanKey]time.Time, len(t.spans))
	for _, s := range t.spans {
		starts[s.key()] = s.entry().start()
	}
	for _, s := range t.spans {
		s.process = choose(s.process, work{s.TraceID(), starts[s.key()]})
	}
	for _, r := range t.records {
		start := cmp.Or(starts[spanKey{r.TraceID(), r.SpanID()}], r.time())
		r.process = choose(r.process, work{r.TraceID(), start})
	}
}
