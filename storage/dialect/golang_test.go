package dialect

const (
	goPanic = "Server GET /cart | language: go | event: exception"
)

var _ = cases(
	rowCase{
		row: "Go's libraries",
		matches: []string{
			"Client GET | language: go | error: context canceled",
			"Server GET /cart | language: go | error: Error #01: context canceled\n",
			"Client GET | language: go | error: dial tcp 192.0.2.1:80: operation was canceled",
		},
		misses: []string{
			"Client GET | language: go | error: context deadline exceeded",
			"Client GET | language: go | error: context canceled, and the rollback has failed",
		},
	},
	rowCase{
		row:     "otelgrpc has",
		matches: []string{"Server shop.Cart/Get | rpc.system.name=grpc | rpc.status_code=NOT_FOUND"},
		misses: []string{
			"Server add | rpc.system.name=jsonrpc | rpc.status_code=1",
			"Server tools/call add | mcp.method.name=tools/call | rpc.status_code=1",
		},
	},
	rowCase{
		row:     "Go's SDK records a panic as an exception without a status, and the server's span then lacks its code",
		matches: []string{goPanic + " | http.request.method=GET"},
		misses:  []string{goPanic + " | http.request.method=GET | http.response.status_code=200"},
	},
	rowCase{
		row:     "Go's SDK records a panic as an exception without a status, and the server's span then lacks its code, by",
		matches: []string{goPanic + " | http.method=GET"},
		misses:  []string{goPanic + " | http.method=GET | http.status_code=200"},
	},
)
