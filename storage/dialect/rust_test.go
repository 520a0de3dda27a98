package dialect

const (
	loggedError         = "Server GET /cart | language: rust | error:"
	towerRequest        = "Internal request | language: rust | target=tower_http::trace::make_span | method=GET | uri=/cart"
	earlierTowerRequest = "Internal request | language: rust | code.namespace=tower_http::trace::make_span | method=GET | uri=/cart"
)

var _ = cases(
	rowCase{
		row:     "tracing sets the error status for any logged error, also if the request succeeds",
		matches: []string{loggedError + " | http.response.status_code=200"},
		misses:  []string{loggedError + " | http.response.status_code=500"},
	},
	rowCase{
		row:     "tracing sets the error status for any logged error, also if the request succeeds, by",
		matches: []string{loggedError + " | http.status_code=200"},
		misses:  []string{loggedError + " | http.status_code=500"},
	},
	rowCase{
		row:     "tower-http records a request as an INTERNAL span, with its module in target",
		matches: []string{towerRequest},
		misses:  []string{towerRequest + " | target=shop::cart"},
	},
	rowCase{
		row:     "tower-http gives all requests one name, with its module in target",
		matches: []string{towerRequest},
		misses:  []string{towerRequest + " | name: GET /cart"},
	},
	rowCase{
		row:     "tower-http records no code, but logs each failure, with its module in target",
		matches: []string{towerRequest + " | error: | event: cache is down"},
		misses:  []string{towerRequest + " | error: | event: response failed"},
	},
	rowCase{
		row:     "tower-http records a request as an INTERNAL span, with its module in code.namespace",
		matches: []string{earlierTowerRequest},
		misses:  []string{earlierTowerRequest + " | code.namespace=shop::cart"},
	},
	rowCase{
		row:     "tower-http gives all requests one name, with its module in code.namespace",
		matches: []string{earlierTowerRequest},
		misses:  []string{earlierTowerRequest + " | name: GET /cart"},
	},
	rowCase{
		row:     "tower-http records no code, but logs each failure, with its module in code.namespace",
		matches: []string{earlierTowerRequest + " | error: | event: cache is down"},
		misses:  []string{earlierTowerRequest + " | error: | event: response failed"},
	},
)
