package dialect

var _ = cases(
	rowCase{
		row:     "Timers of Go",
		matches: []string{"Internal reindex | scope: shop | language: go"},
		misses: []string{
			"Internal middleware - query | scope: @opentelemetry/instrumentation-express",
			"Internal reindex | scope: shop | language: rust",
		},
	},
	rowCase{
		row:     "OpenInference records",
		matches: []string{"Internal ChatCompletion | openinference.span.kind=LLM"},
		misses:  []string{"Internal RunnableSequence | openinference.span.kind=CHAIN"},
	},
	rowCase{
		row:     "A router records its request as an INTERNAL span",
		matches: []string{"Internal GET /cart | http.route=/cart | http.request.method=GET"},
		misses:  []string{"Internal request handler - /cart | http.route=/cart"},
	},
	rowCase{
		row:     "A router records its request as an INTERNAL span, by",
		matches: []string{"Internal GET /cart | http.route=/cart | http.method=GET"},
		misses:  []string{"Client GET /cart | http.route=/cart | http.method=GET"},
	},
	rowCase{
		row:     "A server of MCP",
		matches: []string{"Internal tools/call add | mcp.method.name=tools/call"},
		misses:  []string{"Client tools/call add | mcp.method.name=tools/call", "Internal execute_tool add | mcp.method.name=tools/call"},
	},
	rowCase{
		row:     "MCP has the codes",
		matches: []string{"Server tools/call add | mcp.method.name=tools/call | rpc.response.status_code=1"},
		misses:  []string{"Server shop.Cart/Get | rpc.response.status_code=CANCELLED"},
	},
	rowCase{
		row:     "A server of JSON-RPC or tRPC records a procedure as an INTERNAL span",
		matches: []string{"Internal add | rpc.system=jsonrpc"},
		misses:  []string{"Internal add | rpc.system=grpc"},
	},
	rowCase{
		row:     "A server of JSON-RPC or tRPC records a procedure as an INTERNAL span, by",
		matches: []string{"Internal add | rpc.system.name=jsonrpc"},
		misses:  []string{"Client add | rpc.system.name=jsonrpc"},
	},
	rowCase{
		row:     "The codes of JSON-RPC",
		matches: []string{"Server add | rpc.system.name=jsonrpc | rpc.response.status_code=1"},
		misses:  []string{"Server add | rpc.system.name=grpc | rpc.response.status_code=CANCELLED"},
	},
	rowCase{
		row:     "A library delivers a message in a span of another kind than",
		matches: []string{"Internal process orders | messaging.operation.type=process"},
		misses:  []string{"Client receive orders | messaging.operation.type=receive"},
	},
	rowCase{
		row:     "A library delivers a message in a span of another kind, by",
		matches: []string{"Client orders deliver | messaging.operation=deliver"},
		misses:  []string{"Client orders publish | messaging.operation=publish"},
	},
)
