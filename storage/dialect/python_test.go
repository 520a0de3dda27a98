package dialect

const (
	grpcioCall      = "Server /shop.Orders/Get | scope: opentelemetry.instrumentation.grpc | rpc.grpc.status_code=0"
	escapesHandler  = " | event: exception | event.exception.stacktrace=File opentelemetry/instrumentation/grpc/_server.py, line 9\n"
	caughtByHandler = " | event: exception | event.exception.stacktrace=File shop/grpc/_server.py, line 9\n"
	asgiRequest     = "Server GET /admin | scope: opentelemetry.instrumentation.fastapi | http.route=/admin"
	aiohttpReset    = "Server GET /events | scope: opentelemetry.instrumentation.aiohttp_server | error: Non-integer HTTP status: ConnectionResetError"
)

var _ = cases(
	rowCase{
		row:     "grpcio leaves",
		matches: []string{grpcioCall + escapesHandler, grpcioCall + caughtByHandler + escapesHandler + escapesHandler},
		misses:  []string{grpcioCall + caughtByHandler, grpcioCall + escapesHandler + " | rpc.grpc.status_code=5"},
	},
	rowCase{
		row:     "grpcio records twice",
		matches: []string{grpcioCall + " | event: exception | event: exception"},
		misses: []string{
			grpcioCall + " | event: exception",
			grpcioCall + caughtByHandler + caughtByHandler,
			grpcioCall + " | event: exception | event: feature_flag.evaluation | event: exception | event: feature_flag.evaluation",
		},
	},
	rowCase{
		row: "Starlette raises",
		matches: []string{
			asgiRequest + " | error: ClientDisconnect: ",
			asgiRequest + " | scope: starlette | error: WebSocketDisconnect: (1001, '')",
		},
		misses: []string{
			asgiRequest + " | error: ServerDisconnectedError: Server disconnected",
			asgiRequest + " | error: ClientDisconnectedError: the broker is gone",
		},
	},
	rowCase{
		row: "FastAPI's own",
		matches: []string{
			"Server POST /files | scope: fastapi | error: | error.type=starlette.requests.ClientDisconnect",
			"Server GET /events | scope: fastapi | error: | error.type=ConnectionError",
		},
		misses: []string{
			"Server GET /events | scope: fastapi | error: | error.type=redis.exceptions.ConnectionError",
			"Internal fastapi.endpoint | scope: fastapi | error: | error.type=ConnectionError",
		},
	},
	rowCase{
		row: "aiohttp raises",
		matches: []string{
			aiohttpReset + " | event.exception.message=Connection lost",
			aiohttpReset + " | error: ClientConnectionResetError: Cannot write to closing transport | event.exception.message=Cannot write to closing transport",
		},
		misses: []string{
			aiohttpReset + " | event.exception.message=[Errno 104] Connection reset by peer",
			aiohttpReset + " | event.exception.message=Connection lost | event.exception.stacktrace=File asyncio/streams.py, line 9",
		},
	},
	rowCase{
		row: "FastAPI runs",
		matches: []string{
			"Internal BackgroundTask notify | scope: opentelemetry.instrumentation.fastapi",
			"Internal fastapi.background_task | scope: fastapi",
		},
		misses: []string{"Internal BackgroundTask notify | scope: shop", "Internal fastapi.endpoint | scope: fastapi"},
	},
	rowCase{
		row:     "Starlette's route for a mounted application is only its prefix",
		matches: []string{asgiRequest + " | url.path=/admin/users", asgiRequest + " | scope: starlette | url.path=/admin/users"},
		misses:  []string{asgiRequest + " | url.path=/administrators"},
	},
	rowCase{
		row:     "Starlette's route for a mounted application is only its prefix, by",
		matches: []string{asgiRequest + " | http.target=/admin/users?page=2"},
		misses:  []string{asgiRequest + " | http.target=/admin?next=/a", asgiRequest + " | http.target=/admin/"},
	},
	rowCase{
		row:     "Python's servers make an INTERNAL span for a request if any span is active",
		matches: []string{"Internal GET | language: python | http.request.method=GET | url.scheme=http"},
		misses:  []string{"Internal fetch prices | language: python | http.request.method=GET | url.path=/prices"},
	},
	rowCase{
		row:     "Python's servers make an INTERNAL span for a request if any span is active, by",
		matches: []string{"Internal GET | language: python | http.method=GET | http.scheme=http | http.url=http://shop/cart"},
		misses: []string{
			"Internal GET /cart http send | language: python | http.status_code=200",
			"Client GET | language: python | http.method=GET | http.scheme=http",
		},
	},
)
