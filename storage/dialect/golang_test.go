package dialect

const (
	goPanic = "Server GET /cart | language: go | http.request.method=GET | event: exception"
)

var _ = cases(
	rowCase{
		row:     "Go's libraries",
		matches: []string{"Client GET | language: go | error: context canceled"},
		misses:  []string{"Client GET | language: go | error: context deadline exceeded"},
	},
	rowCase{
		row:     "otelgrpc has",
		matches: []string{"Server shop.Cart/Get | rpc.status_code=NOT_FOUND"},
		misses:  []string{"Server shop.Cart/Get | rpc.response.status_code=NOT_FOUND"},
	},
	rowCase{
		row:     "Go's SDK records a panic",
		matches: []string{goPanic},
		misses:  []string{goPanic + " | http.response.status_code=200"},
	},
)
