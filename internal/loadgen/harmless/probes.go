package harmless

import (
	"net/http"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

const (
	// probedServices limits the added spans to about 20 a second, for services of ten pods.
	probedServices = 5
	probeTime      = 2 * time.Millisecond
	kubeletAgent   = "kube-probe/1.33"
)

// A prober asks each pod at an interval whether it is well. It sends no trace context, so each probe is a trace.
type prober struct {
	// agent and path are empty for the gRPC health service.
	agent, path string
	interval    time.Duration
}

var (
	kubelets = []prober{
		{kubeletAgent, "/readyz", 10 * time.Second},
		{kubeletAgent, "/actuator/health/readiness", 10 * time.Second},
		{kubeletAgent, "/status", 10 * time.Second},
	}
	// The load balancers of AWS and Google ask for / by default, so only the user agent tells them from a visitor.
	balancers = []prober{
		{"ELB-HealthChecker/2.0", "/", 30 * time.Second},
		{"GoogleHC/1.0", "/", 5 * time.Second},
		{"Consul Health Check", "/health", 10 * time.Second},
	}
	grpcHealth = prober{interval: 10 * time.Second}
)

// addProbes gives each chosen service a readiness probe, and a second prober that fits its protocol. Every other one
// uses the earlier names of the attributes.
func addProbes(t *traffic, d dice) error {
	services := t.requestsByService()
	if len(services) == 0 {
		return errNoRequests
	}
	shuffle(d, services)
	ofService := map[serviceKey][]*span{}
	for _, s := range t.spans {
		ofService[s.process.service()] = append(ofService[s.process.service()], s)
	}
	replicas := map[*process]*replica{}
	var probes []*span
	turn := d.IntN(6)
	for i, requests := range services[:min(len(services), probedServices)] {
		probers := []prober{kubelets[(turn+i)%len(kubelets)], balancers[(turn+i)%len(balancers)]}
		if slices.ContainsFunc(requests, (*span).isGRPC) {
			probers[1] = grpcHealth
		}
		for _, r := range newReplicas(t, ofService[requests[0].process.service()], d) {
			replicas[r.pods[0].process] = r
			for _, p := range probers {
				probes = append(probes, p.watch(t, r, requests[0].scope, (turn+i)%2 == 0, d)...)
			}
		}
	}
	t.move(func(p *process, w work) *process {
		if r := replicas[p]; r != nil {
			return r.podFor(w, d)
		}
		return p
	})
	for _, s := range probes {
		t.addRoot(s, d)
	}
	return nil
}

// watch returns the probes of a replica's pods. A process that is down records none.
func (p prober) watch(t *traffic, r *replica, library *scope, oldNames bool, d dice) []*span {
	var probes []*span
	for _, pod := range r.pods {
		first := later(pod.born, t.start).Add(d.between(0, p.interval))
		for at := first; at.Before(earlier(pod.gone, t.end)); at = at.Add(p.interval) {
			if !r.isUp(at) {
				continue
			}
			s := newSpan(origin{process: pod.process, scope: library}, ptrace.SpanKindServer, "", at, at.Add(d.about(probeTime)))
			if p == grpcHealth {
				describeHealthCheck(s, oldNames)
			} else {
				p.describe(s, pod.isReady(at), oldNames)
			}
			probes = append(probes, s)
		}
	}
	return probes
}

// describe records a pod that is not ready as a 503, which instrumentations take for an error like any other.
func (p prober) describe(s *span, ready, oldNames bool) {
	status := http.StatusOK
	if !ready {
		status = http.StatusServiceUnavailable
		s.Status().SetCode(ptrace.StatusCodeError)
	}
	s.SetName("GET " + p.path)
	s.Attributes().PutStr("http.route", p.path)
	a := attributes{"http.request.method": "GET", "url.path": p.path, "user_agent.original": p.agent, "http.response.status_code": status}
	if oldNames {
		a = attributes{"http.method": "GET", "http.target": p.path, "http.user_agent": p.agent, "http.status_code": status}
	}
	a.putInto(s.Attributes())
}

// describeHealthCheck never records a failure, because NOT_SERVING is in the body of a call that has succeeded. The
// instrumentations of gRPC record no user agent.
func describeHealthCheck(s *span, oldNames bool) {
	const service = "grpc.health.v1.Health"
	s.SetName(service + "/Check")
	a := attributes{"rpc.system.name": "grpc", "rpc.method": service + "/Check", "rpc.response.status_code": "OK"}
	if oldNames {
		a = attributes{"rpc.system": "grpc", "rpc.service": service, "rpc.method": "Check", "rpc.grpc.status_code": 0}
	}
	a.putInto(s.Attributes())
}
