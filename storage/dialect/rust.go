package dialect

var towerHTTP = has("target", "tower_http::trace::make_span")

var rust = []Dialect{
	{
		Library: "tracing sets the error status for any logged error, also if the request succeeds", Shown: "axum-conventions",
		When:  []Test{isError, language("rust"), has(httpCode, "2*", "3*")},
		Means: []Meaning{noError},
	},
	{
		Library: "tower-http records a request as an INTERNAL span", Shown: "axum-plain",
		When:  []Test{towerHTTP, isInternal},
		Means: asServer,
	},
	{
		Library: "tower-http gives all requests one name", Shown: "axum-plain",
		When:  []Test{towerHTTP, named("request")},
		Means: []Meaning{reads(httpRoute, "uri"), reads(httpMethod, "method")},
	},
	{
		Library: "tower-http records no code, but logs each response that it takes for a failure", Shown: "axum-plain",
		When:  []Test{towerHTTP, isError, not(event("response failed"))},
		Means: []Meaning{noError},
	},
}
