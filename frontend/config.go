package frontend

import (
	"time"

	"github.com/clewtrace/clew/engine/promeval"
	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/storage/setting"
)

// Config of the query APIs.
type Config struct {
	// QueryTimeout ends a request that has no answer yet.
	QueryTimeout time.Duration `yaml:"query_timeout" min:"1ms"`
	// SlowQuery is how long a query takes that is logged, with what it read; 0 logs
	// none.
	SlowQuery time.Duration `yaml:"slow_query" min:"0s"`
	// MaxResults is the most traces that a search of Jaeger's API returns; a request
	// for more gets so many.
	MaxResults int `yaml:"max_results" min:"1"`
	// MaxTraceQLResults is the same for searches in TraceQL.
	MaxTraceQLResults int `yaml:"max_traceql_results" min:"1" max:"1000000"`
	// MaxTraceIDs is the most traces that one request may name.
	MaxTraceIDs int `yaml:"max_trace_ids" min:"1"`
	// MaxURLBytes bounds path and parameters of a request. Over gRPC a query may have as much,
	// and 1 MiB at least. A gateway in a process of its own goes by the value that it has.
	MaxURLBytes setting.Bytes `yaml:"max_url_bytes" min:"1KiB"`
	// MaxUploadBytes bounds the body of a request, such as an uploaded trace.
	MaxUploadBytes setting.Bytes `yaml:"max_upload_bytes" min:"1KiB"`
	// MaxListBytes bounds the estimated size of responses that have no limit of their own: the
	// series of Jaeger's Monitor API, dependencies, and lists of services, operations, tag names
	// and tag values. A longer list is truncated, and the header Clew-Truncated says what is left
	// out.
	MaxListBytes setting.Bytes `yaml:"max_list_bytes" min:"1KiB"`
	// MultiTenantQueries lets X-Scope-OrgID name several tenants. A query is then answered as
	// if all of their spans were one tenant's. A gateway passes on only those that its user
	// may read.
	MultiTenantQueries bool `yaml:"multi_tenant_queries"`
	// TempoPrefix is a path under which Tempo's API is served too, such as /tempo, for
	// proxies that pass it on. Proxies that take it away need no setting.
	TempoPrefix string `yaml:"tempo_prefix"`
	// ZipkinQueries has Zipkin's query API on the port that takes Zipkin's spans, as Zipkin
	// has it. Turn it off if those who send spans there may not read any.
	ZipkinQueries bool `yaml:"zipkin_queries"`
	// ZipkinCORSAllowedOrigins are the origins of browsers that may use the port of Zipkin's
	// spans and queries, so that Zipkin's UI works from another host; * stands for any run of
	// characters. Zipkin allows all. Pages cannot name a tenant, so with tenants they read
	// nothing. Empty: none.
	ZipkinCORSAllowedOrigins []string `yaml:"zipkin_cors_allowed_origins"`
	// MCP answers language models at /api/mcp of Tempo's API, by the Model Context Protocol.
	// They see what that API shows to whoever asks.
	MCP bool `yaml:"mcp"`
	// MCPAllowedOrigins are the web origins that may use /api/mcp besides Clew's own, such as
	// https://app.example.com; one * matches any run of characters. A request with another Origin
	// header gets 403. Clients other than browsers send no such header.
	MCPAllowedOrigins []string `yaml:"mcp_allowed_origins"`
	// PromQL bounds the queries of Prometheus's API.
	PromQL promeval.Config `yaml:"promql"`
	// Queriers says how queries are divided among queriers in other processes.
	Queriers dispatch.Config `yaml:"queriers"`
}

// DefaultConfig is 30 s, 1500 traces, the most that Jaeger's UI asks for, and 262144,
// the most that Tempo allows.
func DefaultConfig() Config {
	return Config{
		QueryTimeout:      30 * time.Second,
		SlowQuery:         5 * time.Second,
		MaxResults:        1500,
		MaxTraceQLResults: 262144,
		MaxTraceIDs:       500,
		MaxURLBytes:       64 << 10,
		MaxUploadBytes:    64 << 20,
		MaxListBytes:      8 << 20,
		ZipkinQueries:     true,

		ZipkinCORSAllowedOrigins: []string{"*"},

		PromQL:   promeval.DefaultConfig(),
		Queriers: dispatch.DefaultConfig(),
	}
}

// Validate reports the first value that cannot work, by its key.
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
