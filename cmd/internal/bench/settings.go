package main

// What the bench must know of the server's configuration and metrics, in one
// place.

// port is one of the server's ports.
type port int

const (
	portOTLPGRPC    port = iota // OTLP over gRPC
	portOTLPHTTP                // OTLP over HTTP
	portJaeger                  // Jaeger's query API
	portTempo                   // Tempo's API, /metrics, /ready, /flush
	portTempoGRPC               // its streaming part
	portInternal                // what other processes of a cluster ask
	portGossip                  // who is in the cluster
	portGateway                 // all of it, for who logs in
	portGatewayGRPC             // its OTLP over gRPC
	portGatewayOps              // its /metrics, /ready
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

// baseSettings hold for every server that is measured.
var baseSettings = []string{
	"self_tracing.enabled=false",
	"frontend.max_results=1000000", // "all" must not be cut short
	"log_level=warn",
	// Ports that nothing is sent to, and of which there may be another process's.
	"ports.jaeger_http=-1", "ports.jaeger_grpc=-1", "ports.jaeger_compact=-1", "ports.jaeger_binary=-1",
	"ports.zipkin=-1", "ports.jaeger_query_grpc=-1", "ports.sampling_http=-1", "ports.sampling_grpc=-1",
}

// holdBlocks keeps spans in the log until they are flushed.
var holdBlocks = []string{
	"ingester.max_live_bytes=4294967296",
	"ingester.block.max_bytes=4294967296",
	"ingester.block.max_age=1h",
	"ingester.block.max_idle=1h",
}

// mergeSoon makes the compactor look at once for what there is to merge.
var mergeSoon = []string{"compactor.interval=1s"}

// noMerges leaves blocks as they are.
var noMerges = []string{"compactor.interval=24h"}

const (
	flushPath = "/flush" // POST: puts everything in blocks
	readyPath = "/ready"
	readyText = "ready" // its whole answer once the log has been read
	// blockFolder holds a tenant's blocks, somewhere below the data directory.
	blockFolder = "blocks"
)

// liveMetrics are 0 when every span is in a block. Those that the server does
// not have are left out.
var liveMetrics = []string{"clew_ingester_live_spans"}

// keptPortions is 0 when an ingester knows that the others need none of its copies.
const keptPortions = "clew_ingester_kept_portions"

// writtenMetrics add up to the bytes that the server says it wrote.
var writtenMetrics = []string{"clew_ingester_log_written_bytes_total", "clew_storage_block_written_bytes_total"}

// What the server says of merges. mergedSpans went into them.
const (
	mergedSpans   = "clew_compactor_merged_spans_total"
	mergeFailures = "clew_compactor_merge_failures_total"
	blocksToMerge = "clew_compactor_debt_blocks"
)

// What a server has asked of the bucket.
const (
	bucketRequests = "clew_storage_s3_requests_total"
	bucketBytes    = "clew_storage_s3_read_bytes_total"
)

// What a distributor says of portions, and of those that another ingester had to build.
const (
	portionsSent     = "clew_distributor_portions_total"
	portionsPromoted = "clew_distributor_promotions_total"
)

// blocksListed is how many blocks a server knows.
const blocksListed = "clew_storage_blocks"
