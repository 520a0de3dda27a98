package harness

// This file collects what the benchmark needs to know about the server's configuration and metrics.

// Port is one of the server's ports.
type Port int

const (
	PortOTLPGRPC    Port = iota // OTLP over gRPC
	PortOTLPHTTP                // OTLP over HTTP
	PortJaeger                  // Jaeger's query API
	PortTempo                   // Tempo's API, /metrics, /ready, /flush
	portTempoGRPC               // Tempo's streaming gRPC API
	portInternal                // requests from other processes of a cluster
	PortGossip                  // cluster membership
	PortGateway                 // all APIs, with authentication
	PortGatewayGRPC             // the gateway's OTLP over gRPC
	portGatewayOps              // the gateway's /metrics and /ready
	portCount
)

// portKeys are the keys that set the ports.
var portKeys = [portCount]string{
	PortOTLPGRPC:  "ports.otlp_grpc",
	PortOTLPHTTP:  "ports.otlp_http",
	PortJaeger:    "ports.jaeger",
	PortTempo:     "ports.tempo",
	portTempoGRPC: "ports.tempo_grpc",
	portInternal:  "ports.internal",
	PortGossip:    "ring.port",

	PortGateway:     "ports.gateway",
	PortGatewayGRPC: "ports.gateway_grpc",
	portGatewayOps:  "ports.gateway_internal",
}

// BaseSettings apply to every measured server.
var BaseSettings = []string{
	"self_tracing.enabled=false",
	"frontend.max_results=1000000", // searches for all traces must not be truncated
	"log_level=warn",
	// Disable the unused ports, which another process may hold.
	"ports.jaeger_http=-1", "ports.jaeger_grpc=-1", "ports.jaeger_compact=-1", "ports.jaeger_binary=-1",
	"ports.zipkin=-1", "ports.jaeger_query_grpc=-1", "ports.sampling_http=-1", "ports.sampling_grpc=-1",
}

// HoldBlocks keeps spans in the WAL until they are flushed.
var HoldBlocks = []string{
	"ingester.max_live_bytes=4294967296",
	"ingester.block.max_bytes=4294967296",
	"ingester.block.max_age=1h",
	"ingester.block.max_idle=1h",
}

// MergeSoon makes the compactor look for work immediately.
var MergeSoon = []string{"compactor.interval=1s"}

// NoMerges leaves blocks as they are.
var NoMerges = []string{"compactor.interval=24h"}

const (
	flushPath = "/flush" // POST: puts everything in blocks
	readyPath = "/ready"
	readyText = "ready" // the body of /ready once the WAL has been replayed
	// StoreDir holds the objects, in the data directory.
	StoreDir = "store"
	// BlockFolder holds a tenant's blocks, somewhere below the data directory.
	BlockFolder = "blocks"
)

// LiveMetrics are 0 when every span is in a block. Metrics that the server does not export are ignored.
var LiveMetrics = []string{"clew_ingester_live_spans"}

// KeptPortions is 0 when an ingester knows that none of the replicas it kept for others are needed.
const KeptPortions = "clew_ingester_kept_portions"

// WrittenMetrics add up to the bytes that the server says it wrote.
var WrittenMetrics = []string{"clew_ingester_log_written_bytes_total", "clew_storage_block_written_bytes_total"}

// Compaction metrics. MergedSpans counts input spans.
const (
	MergedSpans   = "clew_compactor_merged_spans_total"
	MergeFailures = "clew_compactor_merge_failures_total"
	BlocksToMerge = "clew_compactor_debt_blocks"
)

// Metrics of a server's requests to the bucket.
const (
	BucketRequests = "clew_storage_s3_requests_total"
	BucketBytes    = "clew_storage_s3_read_bytes_total"
)

// Distributor metrics: portions sent, and portions for which a follower was promoted to builder.
const (
	PortionsSent     = "clew_distributor_portions_total"
	PortionsPromoted = "clew_distributor_promotions_total"
)

// BlocksListed is the number of blocks that a server knows about.
const BlocksListed = "clew_storage_blocks"
