package traceql

// TableRequest asks for several measures of each group in one scan. The query must be instant, and a sum of metrics
// functions, such as `(A | count_over_time() by (x)) + (B | quantile_over_time(duration, .95) by (x))`. They are not
// added up: each is a column. The first has the groups, and each other has the same by() or none.
type TableRequest struct {
	// Rows limits the groups in the answer, not counting the one without values.
	Rows int
	// RankBy is the column whose largest values are kept, or BySpans. Those and then the labels also decide ties.
	RankBy int
}

// BySpans ranks the groups of a table by the Spans of their first cell.
const BySpans = -1

// Table is the answer to a TableRequest.
type Table struct {
	// Rows has the highest ranked groups, in that order. Memory may allow fewer than were asked for.
	Rows []Row
	// Groups counts those that have a value, including the ones beyond Rows.
	Groups int
	// Blank has the cells of the group without any value, or is nil if there is no such group.
	Blank []Cell
	// Totals has a cell for each column. Only those of the columns without by() are set.
	Totals []Cell
}

// Row is a group, with a cell for each column. Only those of the columns with by() are set.
type Row struct {
	Labels []Attribute
	Cells  []Cell
}

// Cell is the result of a metrics function. It is zero if there are no spans.
type Cell struct {
	// Value is that of the first quantile, if the function has several.
	Value float64
	// Spans counts the spans, by their weights if the function does. Minima and maxima do not have it.
	Spans float64
	// Stored counts them without their weights. Quantiles do not have it either.
	Stored uint64
}
