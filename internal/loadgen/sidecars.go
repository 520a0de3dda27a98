package loadgen

// In the Mesh, a call has four spans, as it has under Istio: the caller's client span, a client span of the
// caller's sidecar, a server span of the callee's sidecar, and the callee's server span. A sidecar reports as a
// service of its own, named after its application and namespace.

// sidecarName returns the service.name of a service's sidecar.
func (s *service) sidecarName() string { return s.name + "." + s.system }

// withSidecars returns the services, followed by a sidecar for each one but the gateway.
func withSidecars(system string, services []service) (all []service) {
	for _, s := range services {
		if s.system = system; !s.gateway {
			all = append(all, service{name: s.sidecarName(), language: "cpp", version: "1.33.0", team: s.team, sidecar: true})
		}
	}
	return append(services[:len(services):len(services)], all...)
}

// envoyAttributes returns the attributes of Envoy's spans, in which numbers are strings.
func envoyAttributes(method, url, cluster string) []spec {
	return []spec{
		str("component", "proxy"), str("guid:x-request-id", "{uuid}"), str("http.method", method), str("http.url", url),
		str("http.protocol", "HTTP/1.1"), special("http.status_code", httpStatusText), plain("upstream_cluster", cluster),
		special("response_flags", responseFlags), str("response_size", "{log:60000}"), str("peer.address", "{peer}"),
	}
}

// envoy adds the operation of a proxy that forwards calls to a server operation.
func (b *builder) envoy(proxy string, kind uint8, cluster string, to *operation) *operation {
	host := b.services[to.service].host() + ".cluster.local"
	if kind == kindClient {
		cluster += host
	}
	return b.add(proxy, libMesh, kind, host+":8080/*", 0, envoyAttributes(to.route[0], "http://"+host+":8080"+to.route[1], cluster))
}

func (b *builder) envoyClient(proxy string, to *operation) *operation {
	return b.envoy(proxy, kindClient, "outbound|8080||", to)
}

// meshed adds an HTTP server operation behind its service's sidecar.
func (b *builder) meshed(svc, method, route string, work uint64, own []spec, steps ...step) *operation {
	op := b.http(svc, method, route, work, own, steps...)
	op.fails = chanceOf(0.001)
	op.inbound = b.envoy(b.services[op.service].sidecarName(), kindServer, "inbound|8080||", op)
	op.inbound.target, op.inbound.sameNode = op, true
	return op
}

// throughMesh routes a client operation through the sidecars. The gateway is a proxy itself.
func (b *builder) throughMesh(client *operation) {
	hop := client
	if s := &b.services[client.service]; !s.gateway {
		hop = b.envoyClient(s.sidecarName(), client.callee)
		hop.callee, hop.caller = client.callee, client.caller
		client.target, client.sameNode = hop, true
	}
	hop.target = client.callee.inbound
}

// ingress adds the gateway's operation for requests from outside to a server operation.
func (b *builder) ingress(gateway string, to *operation) *operation {
	_, pattern := pathOf(to.route[1])
	attributes := envoyAttributes(to.route[0], "https://sign.example.com"+to.route[1], "-")
	return b.add(gateway, libMesh, kindServer, to.route[0]+" "+pattern, 200, append(attributes, mostly("user_agent", browsers[:4]...)), once(to))
}
