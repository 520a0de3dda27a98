package main

func reads() *board {
	return &board{file: "reads", title: "Reads", about: "Queries: how many, how fast, whether answers are whole, and what they cost.", rows: []row{
		{"Requests", []graph{
			{title: "Requests", unit: "reqps", stacked: true, lines: []line{rate("clew_frontend_request_seconds_count", "api, route", "{{api}} {{route}}")}},
			{title: "Requests that failed", unit: "reqps", failuresOnly: true, lines: []line{{expr: `sum by (route, status) (rate(clew_frontend_request_seconds_count{@, status!~"2.."}[@]))`, legend: "{{route}} {{status}}"}}},
			{title: "Time to answer", unit: "s", about: "Points lead to traces.", lines: quantiles("clew_frontend_request_seconds", "@", "api", "{{api}}")},
			{title: "Slowest routes", unit: "s", about: "99th percentile.", lines: []line{{expr: "topk(5, histogram_quantile(0.99, sum by (le, route) (rate(clew_frontend_request_seconds_bucket{@}[@]))))", legend: "{{route}}"}}},
			{title: "Being answered", unit: "short", lines: []line{gauge("clew_frontend_in_flight_requests", "instance", "{{instance}}")}},
			{title: "Incomplete answers", unit: "reqps", failuresOnly: true, about: "Each says what it lacks.", lines: []line{rate("clew_frontend_incomplete_answers_total", "api, reason", "{{api}} {{reason}}")}},
		}},
		{"Work for queriers", []graph{
			{title: "Wait for a querier", unit: "s", about: "Of parts of queries. If it grows, there are too few queriers.", lines: quantiles("clew_frontend_queue_seconds", "@", "", "")},
			{title: "Parts of a query", unit: "short", lines: quantiles("clew_frontend_query_shards", "@", "", "")},
			{title: "Parts asked twice", unit: "cps", failuresOnly: true, about: "Since the first querier was slow or away.", lines: []line{rate("clew_frontend_retries_total", "reason", "{{reason}}")}},
		}},
		{"What queries read", []graph{
			{title: "Reads of objects", unit: "cps", lines: []line{rate("clew_querier_gets_total", "query", "{{query}}")}},
			{title: "Bytes of a query", unit: "bytes", lines: quantiles("clew_querier_read_bytes", "@", "query", "{{query}}")},
			{title: "Sources that could not be read", unit: "cps", about: "The log of the querier names them.", lines: []line{rate("clew_querier_source_failures_total", "", "sources")}},
			{title: "Found in the cache", unit: "percentunit", about: "Of look-ups of decoded parts of blocks.", lines: []line{{
				expr:   `sum by (part) (rate(clew_storage_cache_requests_total{@, result="hit"}[@])) / sum by (part) (rate(clew_storage_cache_requests_total{@}[@]))`,
				legend: "{{part}}"}}},
			{title: "Size of the cache", unit: "bytes", stacked: true, lines: []line{gauge("clew_storage_cache_bytes", "part", "{{part}}")}},
		}},
		{"Between processes", []graph{
			{title: "Calls", unit: "reqps", lines: []line{rate("clew_storage_rpc_calls_total", "method, outcome", "{{method}} {{outcome}}")}},
			{title: "Duration of calls", unit: "s", about: "99th percentile.", lines: []line{{expr: "histogram_quantile(0.99, sum by (le, method) (rate(clew_storage_rpc_call_seconds_bucket{@}[@])))", legend: "{{method}}"}}},
			{title: "Bytes", unit: "Bps", lines: []line{rate("clew_storage_rpc_sent_bytes_total", "method", "to {{method}}"), rate("clew_storage_rpc_received_bytes_total", "method", "from {{method}}")}},
		}},
		{"Remote write", []graph{
			{title: "Samples sent", unit: "cps", lines: []line{rate("clew_remote_write_samples_total", "target", "{{target}}")}},
			{title: "Behind by", unit: "s", about: "Since the newest samples were due, of the tenant that is furthest behind. Up to remote_write.interval is as it should be.", lines: []line{{expr: "max by (target) (timestamp(clew_remote_write_reached_timestamp_seconds{@}) - clew_remote_write_reached_timestamp_seconds{@})", legend: "{{target}}"}}},
			{title: "Series", unit: "short", about: "Each tenant may have max_series.", lines: []line{gauge("clew_remote_write_series", "target, tenant", "{{target}} {{tenant}}")}},
			{title: "Calls without series of their own", unit: "short", about: "In the last minute. They count in the overflow.", lines: []line{gauge("clew_remote_write_overflow_calls", "target, tenant", "{{target}} {{tenant}}")}},
			{title: "Samples dropped", unit: "cps", failuresOnly: true, lines: []line{rate("clew_remote_write_dropped_samples_total", "target, reason", "{{target}} {{reason}}")}},
			{title: "Requests sent again", unit: "reqps", failuresOnly: true, lines: []line{rate("clew_remote_write_retries_total", "target", "{{target}}")}},
		}},
		{"Rules", []graph{
			{title: "Evaluations", unit: "cps", lines: []line{rate("clew_ruler_evaluations_total", "result", "{{result}}")}},
			{title: "Time of an evaluation", unit: "s", lines: quantiles("clew_ruler_evaluation_seconds", "@", "", "")},
			{title: "Alerts", unit: "short", lines: []line{gauge("clew_ruler_alerts", "state", "{{state}}")}},
			{title: "Posts to Alertmanager", unit: "reqps", lines: []line{rate("clew_ruler_notifications_total", "alertmanager, result", "{{alertmanager}} {{result}}")}},
		}},
	}}
}
