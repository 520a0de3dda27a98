package frontend

import (
	"time"

	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/internal/setting"
)

// Config configures the query APIs.
type Config struct {
	// QueryTimeout is the longest time that a query may run.
	QueryTimeout time.Duration `yaml:"query_timeout" min:"1ms"`
	// SlowQuery is the duration from which a query is logged, with how much it read. 0 disables the slow
	// query log.
	SlowQuery time.Duration `yaml:"slow_query" min:"0s"`
	// MaxResults is the maximum number of traces that a search in Jaeger's API returns. A larger limit in
	// a request is lowered to this value.
	MaxResults int `yaml:"max_results" min:"1"`
	// MaxTraceQLResults is the maximum number of traces that a TraceQL search returns.
	MaxTraceQLResults int `yaml:"max_traceql_results" min:"1" max:"1000000"`
	// MaxTraceIDs is the maximum number of trace IDs in one request.
	MaxTraceIDs int `yaml:"max_trace_ids" min:"1"`
	// MaxStatementSpans is the number of spans from which /api/clew/statements counts the statements of a
	// dependency, for the time range and the previous period together. Beyond it, the numbers are
	// estimates from a sample. A span takes about 300 bytes of memory.
	MaxStatementSpans int `yaml:"max_statement_spans" min:"100" max:"10000000"`
	// MaxURLBytes limits the path and parameters of a request. It also limits gRPC requests, which may
	// always have 1 MiB. A gateway in a separate process applies its own value.
	MaxURLBytes setting.Bytes `yaml:"max_url_bytes" min:"1KiB"`
	// MaxUploadBytes limits the body of a request, such as an uploaded trace.
	MaxUploadBytes setting.Bytes `yaml:"max_upload_bytes" min:"1KiB"`
	// MaxListBytes bounds the estimated size of responses that have no limit of their own: the
	// series of Jaeger's Monitor API, dependencies, and lists of services, operations, tag names
	// and tag values. A longer list is truncated, and the header Clew-Truncated says what is left
	// out.
	MaxListBytes setting.Bytes `yaml:"max_list_bytes" min:"1KiB"`
	// MultiTenantQueries lets X-Scope-OrgID name several tenants. The query then treats all of their spans
	// as one data set. A gateway passes on only the tenants that its user may read.
	MultiTenantQueries bool `yaml:"multi_tenant_queries"`
	// TempoPrefix is an additional URL prefix for Tempo's API, such as /tempo, if a proxy forwards that
	// prefix. Proxies that strip the prefix need no setting.
	TempoPrefix string `yaml:"tempo_prefix"`
	// ZipkinQueries serves Zipkin's query API on the port that receives Zipkin spans, as Zipkin does. Turn
	// it off if clients that send spans there must not read them.
	ZipkinQueries bool `yaml:"zipkin_queries"`
	// ZipkinCORSAllowedOrigins are the web origins that may send spans to the Zipkin port and read traces there,
	// such as that of Zipkin's UI; * matches any run of characters. Web pages cannot send the tenant header, so
	// they can read nothing with multitenancy. Empty: none.
	ZipkinCORSAllowedOrigins []string `yaml:"zipkin_cors_allowed_origins"`
	// MCP serves the Model Context Protocol at /api/mcp on the Tempo port, for language models. A model
	// can read exactly what its caller can read through that API.
	MCP bool `yaml:"mcp"`
	// MCPAllowedOrigins are the web origins that may use /api/mcp besides Clew's own, such as
	// https://app.example.com; one * matches any run of characters. A request with another Origin
	// header gets 403. Clients other than browsers send no such header.
	MCPAllowedOrigins []string `yaml:"mcp_allowed_origins"`
	// Breakdown sets the limits of the merged call tree of many traces.
	Breakdown BreakdownConfig `yaml:"breakdown"`
	// PromQL sets the limits of queries in the Prometheus API.
	PromQL promeval.Config `yaml:"promql"`
	// LLM sets the limits of /api/clew/llm, and so of the pages about language models.
	LLM LLMConfig `yaml:"llm"`
	// Queriers configures how a frontend distributes queries among the queriers of a cluster.
	Queriers dispatch.Config `yaml:"queriers"`
}

// DefaultConfig returns the defaults. 1500 results is the most that Jaeger's UI requests, and 262144 is
// the most that Tempo allows.
func DefaultConfig() Config {
	return Config{
		QueryTimeout:      30 * time.Second,
		SlowQuery:         5 * time.Second,
		MaxResults:        1500,
		MaxTraceQLResults: 262144,
		MaxTraceIDs:       500,
		MaxStatementSpans: 50_000,
		MaxURLBytes:       64 << 10,
		MaxUploadBytes:    64 << 20,
		MaxListBytes:      8 << 20,
		ZipkinQueries:     true,

		Breakdown: BreakdownConfig{MaxTraces: 10_000, MaxSpans: 500_000, MaxPaths: 1000},

		PromQL:   promeval.DefaultConfig(),
		LLM:      LLMConfig{MaxSpans: 500_000, MaxTraces: 200, MaxBytes: 3 << 20},
		Queriers: dispatch.DefaultConfig(),
	}
}

// Validate reports the first invalid value, with its key.
func (c *Config) Validate() error {
	if problems := c.Check(); len(problems) > 0 {
		return problems[0]
	}
	return setting.Check(c)
}

// Check reports the invalid values that the struct tags cannot describe.
func (c *Config) Check() []*setting.Violation {
	if err := Origins(c.MCPAllowedOrigins).Check(); err != nil {
		return []*setting.Violation{{Key: "mcp_allowed_origins", Problem: err.Error()}}
	}
	return nil
}
