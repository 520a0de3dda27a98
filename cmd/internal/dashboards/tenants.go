package main

func tenants() *board {
	top := func(expr string) string { return "topk(20, " + expr + ")" }
	by := func(name, legend string) line {
		l := rate(name, "tenant", legend)
		l.expr = top(l.expr)
		return l
	}
	stored := func(name string) line {
		return line{expr: top("max by (tenant) (" + name + "{@})"), legend: "{{tenant}}"}
	}
	return &board{file: "tenants", title: "Tenants", about: "Ingest, storage and bucket usage of the top 20 tenants.", tenant: true, rows: []row{
		{"Writes", []graph{
			{title: "Spans", unit: "cps", lines: []line{by("clew_distributor_spans_total", "{{tenant}}")}},
			{title: "Bytes", unit: "Bps", lines: []line{by("clew_distributor_bytes_total", "{{tenant}}")}},
			{title: "Spans discarded", unit: "cps", failuresOnly: true, lines: []line{rate("clew_distributor_spans_rejected_total", "tenant, reason", "{{tenant}} {{reason}}")}},
			{title: "Refused requests (retryable)", unit: "reqps", failuresOnly: true, lines: []line{rate("clew_distributor_requests_refused_total", "tenant, reason", "{{tenant}} {{reason}}")}},
			{title: "Gateway requests", unit: "reqps", lines: []line{rate("clew_gateway_requests_total", "tenant, route", "{{tenant}} {{route}}")}},
			{title: "Refused by the gateway", unit: "reqps", failuresOnly: true, lines: []line{rate("clew_gateway_refused_total", "tenant, reason", "{{tenant}} {{reason}}")}},
		}},
		{"Blocks", []graph{
			{title: "Bytes stored", unit: "bytes", lines: []line{stored("clew_compactor_block_bytes")}},
			{title: "Spans stored", unit: "short", lines: []line{stored("clew_compactor_block_spans")}},
			{title: "Oldest span", unit: "s", about: "The age of the oldest stored span. Retention limits it.", lines: []line{{expr: "time() - min by (tenant) (clew_compactor_oldest_span_timestamp_seconds{@})", legend: "{{tenant}}"}}},
			{title: "Manifest size", unit: "bytes", lines: []line{stored("clew_storage_manifest_root_bytes")}},
		}},
		{"Bucket", []graph{
			{title: "Requests", unit: "reqps", lines: []line{by("clew_storage_s3_requests_total", "{{tenant}}")}},
			{title: "Received", unit: "Bps", lines: []line{by("clew_storage_s3_read_bytes_total", "{{tenant}}")}},
			{title: "Sent", unit: "Bps", lines: []line{by("clew_storage_s3_written_bytes_total", "{{tenant}}")}},
		}},
	}}
}
