package dialect

var golang = []Dialect{
	{
		Library: "Go's libraries record the error of a cancelled context", Shown: "https://pkg.go.dev/context#Canceled",
		When:  []Test{isError, language("go"), message("*context canceled")},
		Means: []Meaning{is(Closed)},
	},
	{
		Library: "otelgrpc has the name of gRPC's code in rpc.status_code", Shown: "gin-grpc",
		When:  []Test{has("rpc.status_code")},
		Means: []Meaning{reads(grpcCode, "rpc.status_code")},
	},
	{
		Library: "Go's SDK records a panic as an exception without a status, and the server's span then lacks its code", Shown: "gin-grpc",
		When:  []Test{language("go"), isServer, not(has(httpCode)), not(has(grpcCode)), has(httpMethod), event("exception")},
		Means: []Meaning{asError},
	},
}
