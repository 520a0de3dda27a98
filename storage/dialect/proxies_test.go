package dialect

const (
	envoyRequest = "Server ingress | scope: envoy | component=proxy"
	envoyAttempt = "Client router cart egress | component=proxy"
)

var _ = cases(
	rowCase{
		row:     "Envoy and ASP.NET",
		matches: []string{envoyRequest + " | grpc.status_code=14"},
		misses:  []string{envoyRequest + " | grpc.message=unavailable"},
	},
	rowCase{
		row:     "Envoy has the flag DC",
		matches: []string{envoyRequest + " | response_flags=DC", envoyRequest + " | response_flags=UC,DC"},
		misses:  []string{envoyRequest + " | response_flags=UC"},
	},
	rowCase{
		row:     "Envoy marks an attempt",
		matches: []string{envoyAttempt + " | canceled=true"},
		misses:  []string{"Internal cancel order | canceled=true", envoyAttempt + " | canceled=true | response_flags=UT"},
	},
	rowCase{
		row:     "Envoy has the same mark",
		matches: []string{envoyAttempt + " | canceled=true | response_flags=UT", envoyAttempt + " | canceled=true | response_flags=SI"},
		misses:  []string{envoyAttempt + " | canceled=true | response_flags=-"},
	},
	rowCase{
		row:     "Envoy has the flag DR",
		matches: []string{envoyRequest + " | response_flags=DR"},
		misses:  []string{envoyRequest + " | response_flags=UR"},
	},
	rowCase{
		row:     "Envoy gives no status to an attempt",
		matches: []string{envoyAttempt + " | error=true | http.status_code=0 | response_flags=UO"},
		misses:  []string{envoyAttempt + " | error=true | canceled=true"},
	},
	rowCase{
		row:     "Envoy gives no status to a request",
		matches: []string{envoyRequest + " | error=true | http.status_code=0 | response_flags=SI"},
		misses:  []string{envoyRequest + " | error=true | http.status_code=0 | response_flags=DC"},
	},
	rowCase{
		row:     "Dapr hands",
		matches: []string{"Client pubsub/orders | scope: dapr-diagnostics"},
		misses:  []string{"Client CallLocal/cart/get | scope: dapr-diagnostics"},
	},
)
