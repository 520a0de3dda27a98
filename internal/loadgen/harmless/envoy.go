package harmless

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/semconv"
)

// A reply is the end of a call as Envoy sees it.
type reply struct {
	// status is 0 if there was no response.
	status     int
	grpcStatus string
	// flags says why Envoy ended the call itself: UF if it could not connect, DC if the client left. Otherwise it is "-".
	flags  string
	failed bool
}

func unavailable(flags string) reply {
	return reply{status: 503, grpcStatus: "14", flags: flags, failed: true}
}

// replyTo judges an HTTP call by its status alone, as Envoy does, whatever the application made of it.
func replyTo(s *span) reply {
	r := reply{status: requestOf(s).status, flags: "-"}
	switch {
	case s.isGRPC():
		r.status = 200
		r.failed = s.hasFailed()
		r.grpcStatus = "0"
		if r.failed {
			r.grpcStatus = cmp.Or(s.text("rpc.grpc.status_code"), "2")
		}
	case r.status != 0:
		r.failed = r.status >= 500
	case s.hasFailed():
		r.flags = "DC"
		r.failed = true
	default:
		r.status = 200
	}
	if s.text("response_flags") == "DC" { // the application is a proxy itself, and its client has left both
		r.flags = "DC"
	}
	return r
}

// describeHop names a span of the sidecar of app, for a call to callee that an application recorded as seen. Istio
// names it after the callee's host and port, so all routes share one name. Every value is a string, and the names
// are Envoy's own, such as user_agent.
func describeHop(s *span, app, callee *process, seen *span, r reply) {
	a := attributes{"http.method": seen.text(semconv.HTTPMethod...), "http.protocol": "HTTP/1.1"}
	port := 8080
	path := pathOf(seen)
	if seen.isGRPC() {
		port = 9090
		path = "/" + strings.TrimPrefix(seen.Name(), "grpc.")
		a = attributes{"http.method": "POST", "http.protocol": "HTTP/2", "grpc.path": path, "grpc.status_code": r.grpcStatus}
		r.status = 200
	}
	host := fmt.Sprintf("%s.%s.svc.cluster.local", callee.name(), callee.namespace())
	cluster := fmt.Sprintf("outbound|%d||%s", port, host)
	if s.isServer() {
		cluster = fmt.Sprintf("inbound|%d||", port)
	}
	if r.failed {
		a["error"] = "true"
		s.Status().SetCode(ptrace.StatusCodeError)
	}
	s.SetName(fmt.Sprintf("%s:%d/*", host, port))
	a.putInto(s.Attributes())
	pod := cmp.Or(app.text(semconv.K8sPod, semconv.HostName), app.name())
	attributes{
		"component":                "proxy",
		"node_id":                  fmt.Sprintf("sidecar~10.0.0.1~%s.%s~%[2]s.svc.cluster.local", pod, app.namespace()),
		"upstream_cluster":         cluster,
		"upstream_cluster.name":    cluster,
		"http.url":                 fmt.Sprintf("http://%s:%d%s", callee.name(), port, path),
		"http.status_code":         strconv.Itoa(r.status),
		"response_flags":           r.flags,
		"user_agent":               cmp.Or(seen.text(semconv.UserAgent...), "-"),
		"istio.canonical_service":  app.name(),
		"istio.canonical_revision": cmp.Or(app.version(), "latest"),
		"istio.namespace":          app.namespace(),
		"istio.mesh_id":            "cluster.local",
	}.putInto(s.Attributes())
}

func pathOf(s *span) string {
	target, err := url.Parse(s.text(semconv.Target...))
	if err != nil {
		return "/"
	}
	return target.RequestURI()
}
