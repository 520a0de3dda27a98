package main

func compaction() *board {
	return &board{file: "compaction", title: "Compaction", about: "Compaction, retention, block deletion and manifests.", rows: []row{
		{"Backlog", []graph{
			{title: "Backlog age", unit: "s", about: "How long a tenant has continuously had blocks to merge. Hours mean that the compactors cannot keep up.", lines: []line{{expr: "clew_compactor_debt_seconds{@}", legend: "{{instance}}"}}},
			{title: "Blocks to merge", unit: "short", lines: []line{gauge("clew_compactor_debt_blocks", "", "blocks")}},
			{title: "Bytes to merge", unit: "bytes", lines: []line{gauge("clew_compactor_debt_bytes", "", "bytes")}},
		}},
		{"Merges", []graph{
			{title: "Merges", unit: "cps", lines: []line{rate("clew_compactor_merges_total", "instance", "{{instance}}")}},
			{title: "Failed merges", unit: "cps", failuresOnly: true, about: "A refused merge lost a race with another merge, which is harmless.", lines: []line{rate("clew_compactor_merge_failures_total", "reason", "{{reason}}")}},
			{title: "Duration", unit: "s", lines: quantiles("clew_compactor_merge_seconds", "@", "", "")},
			{title: "Blocks", unit: "cps", about: "Blocks written by ingesters and compactors, and blocks replaced by merges.", lines: []line{rate("clew_storage_blocks_written_total", "", "written"), rate("clew_compactor_merged_blocks_total", "", "merged")}},
			{title: "Spans", unit: "cps", lines: []line{rate("clew_compactor_merged_spans_total", "", "read"), rate("clew_compactor_duplicate_spans_total", "", "duplicates removed"), rate("clew_compactor_deleted_spans_total", "", "removed by tombstones"), rate("clew_compactor_thinned_spans_total", "", "removed by retention rules")}},
			{title: "Blocks deleted", unit: "cps", lines: []line{rate("clew_compactor_expired_blocks_total", "", "expired"), rate("clew_compactor_deleted_blocks_total", "", "objects deleted")}},
		}},
		{"Store", []graph{
			{title: "Blocks", unit: "short", lines: []line{{expr: "max(clew_storage_blocks{@})", legend: "blocks"}}},
			{title: "Size", unit: "bytes", lines: []line{{expr: "max(clew_storage_block_bytes{@})", legend: "bytes"}}},
			{title: "Damaged or unlisted blocks", unit: "short", lines: []line{gauge("clew_compactor_damaged_blocks", "", "damaged"), gauge("clew_compactor_unlisted_blocks", "", "not in the manifest")}},
			{title: "Manifest updates", unit: "cps", lines: []line{rate("clew_storage_manifest_swaps_total", "result", "{{result}}")}},
			{title: "Manifest reads", unit: "cps", lines: []line{rate("clew_storage_manifest_reads_total", "result", "{{result}}")}},
		}},
	}}
}
