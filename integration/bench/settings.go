package main

// This file collects what the benchmark needs to know about the server's configuration and metrics.

// port is one of the server's ports.
type port int

const (
	portOTLPGRPC    port = iota // OTLP over gRPC
	portOTLPHTTP                // OTLP over HTTP
	portJaeger                  // Jaeger's query API
	portTempo                   // Tempo's API, /metrics, /ready, /flush
	portTempoGRPC               // Tempo's streaming gRPC API
	portInternal                // requests from other processes of a cluster
	portGossip                  // cluster membership
	portGateway                 // all APIs, with authentication
	portGatewayGRPC             // the gateway's OTLP over gRPC
	portGatewayOps              // the gateway's /metrics and /ready
	portCount
)

// portKeys are the keys that set the ports.
var portKeys = [portCount]string{
	portOTLPGRPC:  "ports.otlp_grpc",
	portOTLPHTTP:  "ports.otlp_http",
	portJaeger:    "ports.jaeger",
	portTempo:     "ports.tempo",
	portTempoGRPC: "ports.tempo_grpc",
	portInternal:  "ports.internal",
	portGossip:    "ring.port",

	portGateway:     "ports.gateway",
	portGatewayGRPC: "ports.gateway_grpc",
	portGatewayOps:  "ports.gateway_internal",
}

// baseSettings apply to every measured server.
var baseSettings = []string{
	"self_tracing.enabled=false",
	"frontend.max_results=1000000", // searches for all traces must not be truncated
	"log_level=warn",
	// Disable the unused ports, which another process may hold.
	"ports.jaeger_http=-1", "ports.jaeger_grpc=-1", "ports.jaeger_compact=-1", "ports.jaeger_binary=-1",
	"ports.zipkin=-1", "ports.jaeger_query_grpc=-1", "ports.sampling_http=-1", "ports.sampling_grpc=-1",
}

// holdBlocks keeps spans in the WAL until they are flushed.
var holdBlocks = []string{
	"ingester.max_live_bytes=4294967296",
	"ingester.block.max_bytes=4294967296",
	"ingester.block.max_age=1h",
	"ingester.block.max_idle=1h",
}

// mergeSoon makes the compactor look for work immediately.
var mergeSoon = []string{"compactor.interval=1s"}

// noMerges leaves blocks as they are.
var noMerges = []string{"compactor.interval=24h"}

const (
	flushPath = "/flush" // POST: puts everything in blocks
	readyPath = "/ready"
	readyText = "ready" // the body of /ready once the WAL has been replayed
	// blockFolder holds a tenant's blocks, somewhere below the data directory.
	blockFolder = "blocks"
)

// liveMetrics are 0 when every span is in a block. Metrics that the server does not export are ignored.
var liveMetrics = []string{"clew_ingester_live_spans"}

// keptPortions is 0 when an ingester knows that none of the replicas it kept for others are needed.
const keptPortions = "clew_ingester_kept_portions"

// writtenMetrics add up to the bytes that the server says it wrote.
var writtenMetrics = []string{"clew_ingester_log_written_bytes_total", "clew_storage_block_written_bytes_total"}

// Compaction metrics. mergedSpans counts input spans.
const (
	mergedSpans   = "clew_compactor_merged_spans_total"
	mergeFailures = "clew_compactor_merge_failures_total"
	blocksToMerge = "clew_compactor_debt_blocks"
)

// Metrics of a server's requests to the bucket.
const (
	bucketRequests = "clew_storage_s3_requests_total"
	bucketBytes    = "clew_storage_s3_read_bytes_total"
)

// Distributor metrics: portions sent, and portions for which a follower was promoted to builder.
const (
	portionsSent     = "clew_distributor_portions_total"
	portionsPromoted = "clew_distributor_promotions_total"
)

// blocksListed is the number of blocks that a server knows about.
const blocksListed = "clew_storage_blocks"
