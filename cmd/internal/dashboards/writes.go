package main

func writes() *board {
	return &board{file: "writes", title: "Writes", about: "Spans from the receivers to blocks: requests, replication, the log, and blocks being built.", rows: []row{
		{"Requests", []graph{
			{title: "Spans accepted", unit: "cps", about: "On disk and found by queries.", lines: []line{rate("clew_distributor_spans_total", "", "spans")}},
			{title: "Bytes accepted", unit: "Bps", about: "Of requests, decompressed.", lines: []line{rate("clew_distributor_bytes_total", "", "bytes")}},
			{title: "Requests", unit: "reqps", stacked: true, lines: []line{rate("clew_distributor_requests_total", "door", "{{door}}")}},
			{title: "Requests that failed", unit: "reqps", failuresOnly: true, about: "By the code of the answer. Clients try again after ResourceExhausted, Unavailable, 429 and 503.",
				lines: []line{{expr: `sum by (door, code) (rate(clew_distributor_requests_total{@, code!~"OK|200"}[@]))`, legend: "{{door}} {{code}}"}}},
			{title: "Time to answer", unit: "s", about: "With the time in which the request is received.", lines: quantiles("clew_distributor_request_seconds", "@", "door", "{{door}}")},
			{title: "Time until durable", unit: "s", about: "From a whole request to spans on enough disks. Points lead to traces.", lines: quantiles("clew_distributor_push_seconds", "@", "", "")},
			{title: "Requests to be retried", unit: "reqps", failuresOnly: true, about: "Refused by budgets, by reason.", lines: []line{rate("clew_distributor_requests_refused_total", "reason", "{{reason}}")}},
			{title: "Spans discarded", unit: "cps", failuresOnly: true, about: "Refused for good, by reason: the sender has to be mended.", lines: []line{rate("clew_distributor_spans_rejected_total", "reason", "{{reason}}")}},
			{title: "Packets lost", unit: "cps", failuresOnly: true, about: "Of Jaeger's clients that send UDP.", lines: []line{rate("clew_distributor_packets_lost_total", "door, reason", "{{door}} {{reason}}")}},
			{title: "Requests under way", unit: "bytes", about: "Above the limit requests wait, then are refused.", lines: []line{
				gauge("clew_distributor_in_flight_bytes", "", "under way"), gauge("clew_distributor_in_flight_limit_bytes", "", "limit")}},
			{title: "Requests that wait", unit: "short", about: "For room among those under way.", lines: []line{gauge("clew_distributor_waiting_requests", "", "waiting")}},
		}},
		{"Gateway", []graph{
			{title: "Requests let through", unit: "reqps", stacked: true, lines: []line{rate("clew_gateway_requests_total", "route", "{{route}}")}},
			{title: "Time to answer", unit: "s", about: "What the components behind it took.", lines: quantiles("clew_gateway_request_seconds", "@", "route", "{{route}}")},
			{title: "Requests turned away", unit: "reqps", failuresOnly: true, lines: []line{rate("clew_gateway_refused_total", "reason", "{{reason}}")}},
		}},
		{"Copies for other backends", []graph{
			{title: "Spans copied", unit: "cps", lines: []line{rate("clew_distributor_forwarded_spans_total", "target", "{{target}}")}},
			{title: "Copies dropped", unit: "cps", failuresOnly: true, lines: []line{rate("clew_distributor_forward_dropped_spans_total", "target, reason", "{{target}} {{reason}}")}},
			{title: "Copies that wait", unit: "bytes", lines: []line{gauge("clew_distributor_forward_queue_bytes", "target", "{{target}}")}},
		}},
		{"Replication", []graph{
			{title: "Time until a quorum", unit: "s", about: "Until enough ingesters have a portion on disk.", lines: quantiles("clew_distributor_quorum_seconds", "@", "", "")},
			{title: "Portions", unit: "cps", about: "By what became of them.", lines: []line{rate("clew_distributor_portions_total", "outcome", "{{outcome}}")}},
			{title: "Portions that an ingester missed", unit: "cps", failuresOnly: true, about: "It did not have them on disk in time; others did.", lines: []line{rate("clew_distributor_ingester_misses_total", "ingester", "{{ingester}}")}},
			{title: "Blocks built by another ingester", unit: "cps", failuresOnly: true, about: "Portions for which an ingester was asked to stand in, by reason.", lines: []line{rate("clew_distributor_promotions_total", "reason", "{{reason}}")}},
			{title: "Under way to ingesters", unit: "bytes", lines: []line{gauge("clew_distributor_sending_bytes", "ingester", "{{ingester}}")}},
			{title: "Kept for other ingesters", unit: "bytes", about: "In logs until the blocks of the builder are stored.", lines: []line{gauge("clew_ingester_kept_bytes", "builder, state", "{{builder}} {{state}}")}},
		}},
		{"Log", []graph{
			{title: "Size of logs", unit: "percentunit", about: "Of ingester.log.max_bytes. At 100 % pushes are refused.", lines: []line{{expr: "clew_ingester_log_bytes{@} / clew_ingester_log_limit_bytes{@}", legend: "{{instance}}"}}},
			{title: "Free on the disks of logs", unit: "bytes", about: "Below the reserve pushes are refused.", lines: []line{{expr: "clew_ingester_log_free_bytes{@}", legend: "{{instance}}"}, {expr: "max(clew_ingester_log_reserved_bytes{@})", legend: "reserve"}}},
			{title: "Duration of fsync", unit: "s", about: "Every push waits for one.", lines: quantiles("clew_ingester_log_fsync_seconds", "@", "", "")},
			{title: "Written to logs", unit: "Bps", lines: []line{rate("clew_ingester_log_written_bytes_total", "instance", "{{instance}}")}},
			{title: "Pushes refused by ingesters", unit: "reqps", failuresOnly: true, lines: []line{rate("clew_ingester_pushes_refused_total", "reason", "{{reason}}")}},
		}},
		{"From memory to blocks", []graph{
			{title: "Memory of live spans", unit: "percentunit", about: "Of ingester.max_live_bytes. At 100 % pushes are refused.", lines: []line{{expr: "clew_ingester_live_bytes{@} / clew_ingester_live_limit_bytes{@}", legend: "{{instance}}"}}},
			{title: "Live spans", unit: "short", about: "In no block yet.", lines: []line{gauge("clew_ingester_live_spans", "instance", "{{instance}}")}},
			{title: "Blocks cut", unit: "cps", about: "By why it was time.", lines: []line{rate("clew_ingester_heads_cut_total", "reason", "{{reason}}")}},
			{title: "Time to build a block", unit: "s", lines: quantiles("clew_storage_block_write_seconds", "@", "", "")},
			{title: "Blocks that wait", unit: "short", about: "To be built, and to be put into the store.", lines: []line{gauge("clew_ingester_heads_waiting", "", "to be built"), gauge("clew_ingester_blocks_staged", "", "to be stored")}},
			{title: "Failures", unit: "cps", about: "Each is tried again.", lines: []line{rate("clew_ingester_block_failures_total", "", "build"), rate("clew_ingester_add_failures_total", "", "store")}},
		}},
	}}
}
