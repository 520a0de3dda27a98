package dialect

import "go.opentelemetry.io/collector/pdata/ptrace"

const envoy = "envoy-sidecars-only"

// The attributes in which Envoy names what it has called, and says why a call has ended. The conventions have nothing like
// them, so analyses quote them as they are.
const (
	ProxyCallee = "upstream_cluster"
	ProxyFlags  = "response_flags"
)

// isProxied has the kinds of a proxy's spans. Those for its attempts may have none.
var isProxied = not(kind(ptrace.SpanKindProducer, ptrace.SpanKindConsumer))

var proxies = []Dialect{
	{
		Library: "Envoy and ASP.NET Core have the result of gRPC under another name, beside HTTP's 200", Shown: envoy, Since: 1,
		When:  []Test{has("grpc.status_code")},
		Means: []Meaning{reads(grpcCode, "grpc.status_code")},
	},
	{
		Library: "Envoy has the flag DC if its client has closed the connection", Shown: envoy, Since: 1,
		When:  []Test{has(ProxyFlags, "DC", "DC,*", "*,DC", "*,DC,*"), isProxied},
		Means: []Meaning{is(Left)},
	},
	{
		Library: "Envoy marks an attempt that it has given up", Shown: envoy, Since: 1,
		When:  []Test{has("canceled", "true"), has("component", "proxy"), isProxied},
		Means: []Meaning{is(Closed)},
	},
}
