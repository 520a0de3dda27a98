package dialect

import "slices"

var rust = slices.Concat(inBothConventions(func(http httpKeys) Dialect {
	return Dialect{
		Library: "tracing sets the error status for any logged error, also if the request succeeds", Shown: "axum-conventions",
		When:  []Test{isError, language("rust"), has(http.code, "2*", "3*")},
		Means: []Meaning{noError},
	}
}), towerHTTP("target"), towerHTTP("code.namespace"))

// towerHTTP returns the rows for spans that name their module in an attribute. tracing-opentelemetry has target from 0.32 on.
func towerHTTP(key string) []Dialect {
	isTower := has(key, "tower_http::trace::make_span")
	return []Dialect{
		{
			Library: "tower-http records a request as an INTERNAL span, with its module in " + key, Shown: "axum-plain",
			When:  []Test{isTower, language("rust"), isInternal},
			Means: asServer,
		},
		{
			Library: "tower-http gives all requests one name, with its module in " + key, Shown: "axum-plain",
			When:  []Test{isTower, named("request")},
			Means: []Meaning{reads(httpRoute, "uri"), reads(httpMethod, "method")},
		},
		{
			Library: "tower-http records no code, but logs each failure, with its module in " + key, Shown: "axum-plain",
			When:  []Test{isTower, isError, not(event("response failed"))},
			Means: []Meaning{noError},
		},
	}
}
