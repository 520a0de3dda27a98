package dialect

import (
	"slices"

	"github.com/clewtrace/clew/storage"
)

var (
	// asgiScopes include those of the tracing that is built into Starlette and FastAPI.
	asgiScopes = scope(
		"opentelemetry.instrumentation.fastapi", "opentelemetry.instrumentation.starlette", "opentelemetry.instrumentation.asgi",
		"starlette", "fastapi",
	)
	grpcioScope = scope("opentelemetry.instrumentation.grpc")

	endsWithTwoExceptions = Test{Field: event("exception").Field, Values: []string{"exception"}, Twice: true}
	// Python ends a stack trace with a newline, so one without it was cut off.
	hasWholeStack = thrownThrough("*\n")
)

// thrownThrough tests the stack traces of a span's exceptions.
func thrownThrough(texts ...string) Test {
	return Test{Field: storage.Field{Of: storage.OfEvent, Key: "exception.stacktrace"}, Values: texts}
}

var python = slices.Concat([]Dialect{
	{
		// Python's stack trace ends where the exception is caught, so one that the handler has caught lacks these files.
		Library: "grpcio leaves the code 0 and no status when a handler raises", Shown: "grpcio",
		When: []Test{grpcioScope, isServer, has(grpcCode, "0"), event("exception"), thrownThrough(
			"*instrumentation/grpc/_server.py*", "*instrumentation/grpc/_aio_server.py*",
			`*instrumentation\grpc\_server.py*`, `*instrumentation\grpc\_aio_server.py*`,
		)},
		Means: []Meaning{sets(grpcCode, "2")},
	},
	{
		Library: "grpcio records twice what a handler raises, which shows it without the stack trace", Shown: "grpcio",
		When:  []Test{grpcioScope, isServer, has(grpcCode, "0"), endsWithTwoExceptions, not(hasWholeStack)},
		Means: []Meaning{sets(grpcCode, "2")},
	},
	{
		Library: "Starlette raises when the client closes a WebSocket or leaves", Shown: "fastapi",
		When:  []Test{asgiScopes, message("WebSocketDisconnect:*", "WebSocketDisconnected:*", "ClientDisconnect:*", "ClientDisconnected:*")},
		Means: []Meaning{is(Closed)},
	},
	{
		Library: "FastAPI's own tracing has only a type for the error of a client that has left",
		Shown:   "https://github.com/fastapi/fastapi/blob/master/fastapi/telemetry/_asgi.py",
		When: []Test{
			has(errorType, "ConnectionError", "starlette.requests.ClientDisconnect", "starlette.websockets.WebSocketDisconnect*"),
			scope("fastapi"), isServer,
		},
		Means: []Meaning{is(Closed)},
	},
	{
		// The streams of asyncio and aiohttp's client use the same words for a connection to a callee.
		Library: "aiohttp raises when a handler reads from or writes to a client that has left", Shown: "hapi-aiohttp",
		When: []Test{
			scope("opentelemetry.instrumentation.aiohttp_server"), isError, message("*ConnectionResetError*"),
			thrownWith("Cannot write to closing transport", "Connection lost"), not(thrownThrough("*asyncio/streams.py*", "*aiohttp/client.py*")),
		},
		Means: []Meaning{is(Closed)},
	},
	{
		Library: "FastAPI runs a background task after the answer, in an INTERNAL span below the request's", Shown: "fastapi",
		When:  []Test{named("BackgroundTask *", "fastapi.background_task"), asgiScopes, isInternal},
		Means: []Meaning{is(Late)},
	},
}, inBothConventions(func(http httpKeys) Dialect {
	return Dialect{
		Library: "Starlette's route for a mounted application is only its prefix", Shown: "fastapi",
		When:  []Test{asgiScopes, has(httpRoute), {Field: spanField(httpRoute), Above: http.path}},
		Means: []Meaning{is(Mount)},
	}
}), inBothConventions(func(http httpKeys) Dialect {
	return Dialect{
		Library: "Python's servers make an INTERNAL span for a request if any span is active", Shown: "fastapi-python-m",
		When:  []Test{isInternal, language("python"), has(http.method), has(http.scheme)},
		Means: asServer,
	}
}))
