package dialect

import "slices"

var golang = slices.Concat([]Dialect{
	{
		// Gin ends its errors with a newline, and package net has its own words.
		Library: "Go's libraries record the error of a cancelled context", Shown: "https://pkg.go.dev/context#Canceled",
		When:  []Test{isError, language("go"), message("*context canceled", "*context canceled\n", "*: operation was canceled")},
		Means: []Meaning{is(Closed)},
	},
	{
		Library: "otelgrpc has the name of gRPC's code in rpc.status_code, which JSON-RPC uses for its own", Shown: "gin-grpc",
		When:  []Test{has("rpc.status_code"), not(isJSONRPC), not(isMCP)},
		Means: []Meaning{reads(grpcCode, "rpc.status_code")},
	},
}, inBothConventions(func(http httpKeys) Dialect {
	return Dialect{
		Library: "Go's SDK records a panic as an exception without a status, and the server's span then lacks its code", Shown: "gin-grpc",
		When:  []Test{language("go"), isServer, not(has(http.code)), not(has(grpcCode)), has(http.method), event("exception")},
		Means: []Meaning{asError},
	}
}))
