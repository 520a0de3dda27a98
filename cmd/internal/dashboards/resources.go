package main

// onlyClew restricts the standard Go and process metrics to Clew's processes.
const onlyClew = " and on (namespace, job, instance) clew_build_info{@}"

func resources() *board {
	return &board{file: "resources", title: "Resources", about: "Processes, the ring and object storage.", rows: []row{
		{"Processes", []graph{
			{title: "CPU", unit: "short", about: "CPU cores in use.", lines: []line{{expr: "rate(process_cpu_seconds_total{@}[@])" + onlyClew, legend: "{{instance}}"}}},
			{title: "Memory", unit: "bytes", about: "Resident memory (RSS).", lines: []line{{expr: "process_resident_memory_bytes{@}" + onlyClew, legend: "{{instance}}"}}},
			{title: "Heap", unit: "bytes", lines: []line{{expr: "go_memstats_heap_inuse_bytes{@}" + onlyClew, legend: "{{instance}}"}}},
			{title: "Open files", unit: "percentunit", about: "Open file descriptors, as a fraction of the limit.", lines: []line{{expr: "process_open_fds{@} / process_max_fds{@}" + onlyClew, legend: "{{instance}}"}}},
			{title: "Uptime", unit: "s", lines: []line{{expr: "time() - process_start_time_seconds{@}" + onlyClew, legend: "{{instance}}"}}},
			{title: "Versions", unit: "short", lines: []line{{expr: "count by (version) (clew_build_info{@})", legend: "{{version}}"}}},
		}},
		{"Ring", []graph{
			{title: "Processes by role", unit: "short", about: "The highest count that any process reports.", lines: []line{{expr: "max by (role) (clew_ingester_ring_live_members{@})", legend: "{{role}}"}}},
			{title: "Ingesters by state", unit: "short", lines: []line{{expr: "max by (zone, state) (clew_ingester_ring_members{@})", legend: "{{zone}} {{state}}"}, {expr: "max(clew_ingester_lost_for_good{@})", legend: "lost with the only replica of some spans"}}},
			{title: "Ring ownership", unit: "percentunit", about: "The fraction of traces for which each ingester builds the blocks.", lines: []line{{expr: "clew_ingester_ring_owned_ratio{@} > 0", legend: "{{instance}}"}}},
			{title: "Time since last gossip", unit: "s", about: "How long ago each process last heard from another ring member.", lines: []line{{expr: "time() - clew_ingester_ring_gossip_timestamp_seconds{@}", legend: "{{instance}}"}}},
		}},
		{"Bucket", []graph{
			{title: "Requests", unit: "reqps", stacked: true, lines: []line{rate("clew_storage_s3_requests_total", "operation", "{{operation}}")}},
			{title: "Failed requests", unit: "reqps", failuresOnly: true, lines: []line{rate("clew_storage_s3_errors_total", "operation, reason", "{{operation}} {{reason}}")}},
			{title: "Duration", unit: "s", about: "99th percentile.", lines: []line{{expr: "histogram_quantile(0.99, sum by (le, operation) (rate(clew_storage_s3_request_seconds_bucket{@}[@])))", legend: "{{operation}}"}}},
			{title: "Bytes", unit: "Bps", lines: []line{rate("clew_storage_s3_read_bytes_total", "operation", "received, {{operation}}"), rate("clew_storage_s3_written_bytes_total", "operation", "sent, {{operation}}")}},
			{title: "Retries and hedged requests", unit: "reqps", lines: []line{rate("clew_storage_s3_retries_total", "", "retries"), rate("clew_storage_s3_hedges_total", "", "hedged")}},
			{title: "Open circuit breakers", unit: "short", about: "While one is open, queries do not wait for the bucket, and their results are incomplete.", failuresOnly: true, lines: []line{{expr: "clew_storage_breaker_open{@} > 0", legend: "{{instance}} {{scope}}"}}},
		}},
	}}
}
