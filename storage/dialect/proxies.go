package dialect

const envoy = "envoy-sidecars-only"

var proxies = []Dialect{
	{
		Library: "Envoy and ASP.NET Core have the result of gRPC under another name, beside HTTP's 200", Shown: envoy, Since: 1,
		When:  []Test{has("grpc.status_code")},
		Means: []Meaning{reads(grpcCode, "grpc.status_code")},
	},
	{
		Library: "Envoy has the flag DC if its client has closed the connection", Shown: envoy, Since: 1,
		When:  []Test{has("response_flags", "DC", "DC,*", "*,DC", "*,DC,*")},
		Means: []Meaning{is(Left)},
	},
	{
		Library: "Envoy marks an attempt that it has given up", Shown: envoy, Since: 1,
		When:  []Test{has("canceled", "true"), has("component", "proxy")},
		Means: []Meaning{is(Closed)},
	},
}
