package main

func compaction() *board {
	return &board{file: "compaction", title: "Compaction", about: "Merging, retention and deletion of blocks, and the lists of them.", rows: []row{
		{"What waits", []graph{
			{title: "Waiting for", unit: "s", about: "How long a tenant has had blocks to merge without a break. Hours mean that compactors do not keep up.", lines: []line{{expr: "clew_compactor_debt_seconds{@}", legend: "{{instance}}"}}},
			{title: "Blocks to merge", unit: "short", lines: []line{gauge("clew_compactor_debt_blocks", "", "blocks")}},
			{title: "Bytes to merge", unit: "bytes", lines: []line{gauge("clew_compactor_debt_bytes", "", "bytes")}},
		}},
		{"Merges", []graph{
			{title: "Merges", unit: "cps", lines: []line{rate("clew_compactor_merges_total", "instance", "{{instance}}")}},
			{title: "Merges that failed", unit: "cps", failuresOnly: true, about: "Those that were refused have lost against another merge: no harm.", lines: []line{rate("clew_compactor_merge_failures_total", "reason", "{{reason}}")}},
			{title: "Duration", unit: "s", lines: quantiles("clew_compactor_merge_seconds", "@", "", "")},
			{title: "Blocks", unit: "cps", about: "Built by ingesters and merges, and replaced by merges.", lines: []line{rate("clew_storage_blocks_written_total", "", "written"), rate("clew_compactor_merged_blocks_total", "", "merged")}},
			{title: "Spans", unit: "cps", lines: []line{rate("clew_compactor_merged_spans_total", "", "read"), rate("clew_compactor_duplicate_spans_total", "", "equal ones removed"), rate("clew_compactor_deleted_spans_total", "", "of deleted traces removed")}},
			{title: "Blocks deleted", unit: "cps", lines: []line{rate("clew_compactor_expired_blocks_total", "", "expired"), rate("clew_compactor_deleted_blocks_total", "", "objects deleted")}},
		}},
		{"Store", []graph{
			{title: "Blocks", unit: "short", lines: []line{{expr: "max(clew_storage_blocks{@})", legend: "blocks"}}},
			{title: "Size", unit: "bytes", lines: []line{{expr: "max(clew_storage_block_bytes{@})", legend: "bytes"}}},
			{title: "Blocks with something wrong", unit: "short", lines: []line{gauge("clew_compactor_damaged_blocks", "", "damaged"), gauge("clew_compactor_unlisted_blocks", "", "in no list")}},
			{title: "Changes of lists", unit: "cps", lines: []line{rate("clew_storage_manifest_swaps_total", "result", "{{result}}")}},
			{title: "Reads of lists", unit: "cps", lines: []line{rate("clew_storage_manifest_reads_total", "result", "{{result}}")}},
		}},
	}}
}
