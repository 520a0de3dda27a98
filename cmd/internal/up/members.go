package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/backend/s3test"
)

// member is one process of the cluster.
type member struct {
	name, target string
	zone         string // of an ingester
	admin        int    // port of /status; the internal and gossip ports are derived from it
	ports        map[string]int
}

// The offsets of the internal port and the gossip port from the port of /status.
const toInternal, toGossip = 6000, 4000

// s3Port is the port of the S3 server.
const s3Port = 3250

// members returns all processes of the cluster. The first frontend and the first distributor use Clew's
// default ports.
func members() (out []*member) {
	for i := range 3 {
		out = append(out, &member{name: fmt.Sprintf("ingester-%d", i+1), target: "ingester", zone: fmt.Sprintf("zone-%d", i+1), admin: 3210 + i})
	}
	for i := range 2 {
		n := i + 1
		out = append(out,
			&member{name: fmt.Sprintf("distributor-%d", n), target: "distributor", admin: 3220 + i, ports: map[string]int{
				"otlp_grpc": 4317 + 10*i, "otlp_http": 4318 + 10*i, "zipkin": 9411 + 10*i, "sampling_http": 5778 + 10*i, "sampling_grpc": 5779 + 10*i,
				"jaeger_http": 14268 + 10*i, "jaeger_grpc": 14250 + 10*i, "jaeger_compact": 6831 + 10*i, "jaeger_binary": 6832 + 10*i,
			}},
			&member{name: fmt.Sprintf("querier-%d", n), target: "querier", admin: 3230 + i},
			&member{name: fmt.Sprintf("frontend-%d", n), target: "frontend", admin: 3200 + i, ports: map[string]int{"jaeger": 16686 + 10*i, "jaeger_query_grpc": 16685 + 10*i, "zipkin": 9413 + 10*i, "tempo_grpc": 9095 + 10*i}},
			&member{name: fmt.Sprintf("compactor-%d", n), target: "compactor", admin: 3240 + i})
	}
	return out
}

// allPorts returns the ports that the member opens, by configuration key.
func (m *member) allPorts() map[string]int {
	out := map[string]int{"ports.tempo": m.admin, "ports.internal": m.admin + toInternal, "ring.port": m.admin + toGossip}
	for name, port := range m.ports {
		out["ports."+name] = port
	}
	return out
}

// config is the configuration of the member, as YAML.
func (m *member) config(folder, host string, bucket *s3test.Server, all []*member) string {
	var join []string
	for _, o := range all {
		if o.target == "ingester" {
			join = append(join, fmt.Sprintf("%q", fmt.Sprintf("%s:%d", host, o.admin+toGossip)))
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "target: %s\ndata_dir: %q\nlisten_host: %s\nports:\n  tempo: %d\n  internal: %d\n", m.target, folder+"/"+m.name, host, m.admin, m.admin+toInternal)
	for _, name := range slices.Sorted(maps.Keys(m.ports)) {
		fmt.Fprintf(&b, "  %s: %d\n", name, m.ports[name])
	}
	fmt.Fprintf(&b, "ring:\n  enabled: true\n  name: %s\n  port: %d\n  join: [%s]\n", m.name, m.admin+toGossip, strings.Join(join, ", "))
	if m.zone != "" {
		fmt.Fprintf(&b, "  zone: %s\n", m.zone)
	}
	fmt.Fprintf(&b, "self_tracing:\n  endpoint: %s:4317\n", host)
	fmt.Fprintf(&b, "storage:\n  cluster_id: up\n  backend: s3\n  s3:\n    endpoint: %s\n    bucket: %s\n    region: %s\n    access_key_id: %s\n    secret_access_key: %s\n",
		bucket.Endpoint, bucket.Bucket, bucket.Region, bucket.AccessKey, bucket.SecretKey)
	return b.String()
}
