package dialect

const (
	towerRequest = "Internal request | language: rust | target=tower_http::trace::make_span | method=GET | uri=/cart"
)

var _ = cases(
	rowCase{
		row:     "tracing sets",
		matches: []string{"Server GET /cart | language: rust | error: | http.response.status_code=200"},
		misses:  []string{"Server GET /cart | language: rust | error: | http.response.status_code=500"},
	},
	rowCase{
		row:     "tower-http records a request",
		matches: []string{towerRequest},
		misses:  []string{towerRequest + " | target=shop::cart"},
	},
	rowCase{
		row:     "tower-http gives all",
		matches: []string{towerRequest},
		misses:  []string{towerRequest + " | name: GET /cart"},
	},
	rowCase{
		row:     "tower-http records no code",
		matches: []string{towerRequest + " | error: | event: cache is down"},
		misses:  []string{towerRequest + " | error: | event: response failed"},
	},
)
