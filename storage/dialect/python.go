package dialect

var asgiScopes = scope(
	"opentelemetry.instrumentation.fastapi", "opentelemetry.instrumentation.starlette", "opentelemetry.instrumentation.asgi",
)

var python = []Dialect{
	{
		Library: "grpcio leaves the code 0 and no status when a handler raises", Shown: "grpcio",
		When:  []Test{scope("opentelemetry.instrumentation.grpc"), isServer, has(grpcCode, "0"), event("exception")},
		Means: []Meaning{sets(grpcCode, "2")},
	},
	{
		Library: "Starlette raises when the client closes a WebSocket or leaves", Shown: "fastapi",
		When:  []Test{asgiScopes, message("WebSocketDisconnect*", "ClientDisconnect*")},
		Means: []Meaning{is(Closed)},
	},
	{
		Library: "aiohttp raises when a handler writes to a client that has left",
		Shown:   "hapi-aiohttp",
		When:    []Test{scope("opentelemetry.instrumentation.aiohttp_server"), isError, message("*ConnectionResetError*")},
		Means:   []Meaning{is(Closed)},
	},
	{
		Library: "Starlette's route for a mounted application is only its prefix", Shown: "fastapi",
		When:  []Test{asgiScopes, has(httpRoute), {Field: spanField(httpRoute), Above: "http.target"}},
		Means: []Meaning{is(Mount)},
	},
	{
		Library: "Starlette's route for a mounted application is only its prefix, by the stable conventions", Shown: "fastapi",
		When:  []Test{asgiScopes, has(httpRoute), {Field: spanField(httpRoute), Above: "url.path"}},
		Means: []Meaning{is(Mount)},
	},
	{
		Library: "FastAPI runs a background task after the answer, in an INTERNAL span below the request's", Shown: "fastapi",
		When:  []Test{named("BackgroundTask *"), asgiScopes, isInternal},
		Means: []Meaning{is(Late)},
	},
	{
		Library: "Python's servers make an INTERNAL span for a request if any span is active", Shown: "fastapi-python-m",
		When:  []Test{isInternal, language("python"), has("http.method"), has("http.target")},
		Means: asServer,
	},
}
