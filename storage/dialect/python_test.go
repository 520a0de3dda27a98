package dialect

const (
	grpcioCall     = "Server /shop.Orders/Get | scope: opentelemetry.instrumentation.grpc | rpc.grpc.status_code=0"
	asgiRequest    = "Server GET /admin | scope: opentelemetry.instrumentation.fastapi | http.route=/admin"
	aiohttpRequest = "Server GET /events | scope: opentelemetry.instrumentation.aiohttp_server"
)

var _ = cases(
	rowCase{
		row:     "grpcio leaves",
		matches: []string{grpcioCall + " | event: exception | event: exception"},
		misses:  []string{grpcioCall},
	},
	rowCase{
		row:     "Starlette raises",
		matches: []string{asgiRequest + " | error: ClientDisconnect: "},
		misses:  []string{asgiRequest + " | error: ServerDisconnectedError: Server disconnected"},
	},
	rowCase{
		row:     "aiohttp raises",
		matches: []string{aiohttpRequest + " | error: Non-integer HTTP status: ClientConnectionResetError"},
		misses:  []string{aiohttpRequest + " | error: Non-integer HTTP status: ValueError"},
	},
	rowCase{
		row:     "Starlette's route for a mounted application is only its prefix",
		matches: []string{asgiRequest + " | http.target=/admin/users?page=2"},
		misses:  []string{asgiRequest + " | http.target=/admin?next=/a", asgiRequest + " | http.target=/admin/"},
	},
	rowCase{
		row:     "Starlette's route for a mounted application is only its prefix, by",
		matches: []string{asgiRequest + " | url.path=/admin/users"},
		misses:  []string{asgiRequest + " | url.path=/administrators"},
	},
	rowCase{
		row:     "FastAPI runs",
		matches: []string{"Internal BackgroundTask notify | scope: opentelemetry.instrumentation.fastapi"},
		misses:  []string{"Internal BackgroundTask notify | scope: shop"},
	},
	rowCase{
		row:     "Python's servers",
		matches: []string{"Internal GET | language: python | http.method=GET | http.target=/cart"},
		misses: []string{
			"Internal GET /cart http send | language: python | http.status_code=200",
			"Client GET | language: python | http.method=GET | http.target=/cart",
		},
	},
)
