package traceql

// Clew defines the results of metrics queries as follows, where TraceQL leaves them open or Clew makes its
// own choice:
//
//   - A span contributes to the point that Steps assigns it to. All functions except Rate and
//     CountOverTime need a finite number, and ignore spans whose field has none.
//   - An array contributes each of its numbers, and so do the fields of events and links. In by(), a span
//     with several events or links contributes to the series of each of them, but only once per series if
//     the measured field is a single value. Such lists are paired element by element: an event's
//     measurement goes to the series of the same event's values. An array attribute is a single value in
//     by().
//   - Durations are measured in seconds in all functions, comparisons and bucket bounds. In the labels of
//     by() they stay durations.
//   - At a time without spans, Rate, CountOverTime and HistogramOverTime give 0, and the other functions
//     give no point. A series exists if a span contributes to it. Without by(), Rate and CountOverTime
//     always return their series.
//   - CountDistinctOverTime takes values of any type where the other functions take numbers, and tells them
//     apart as by() does. It treats times without spans as CountOverTime does, and ignores weights.
//   - Sums are exact until they are rounded to a float, so they do not depend on the order of spans.
//   - Bucket bounds are powers of two from 2^-62 to 2^64, in nanoseconds for durations. A value goes into
//     the bucket with the smallest bound that is not below it, and the last bucket also takes all larger
//     values. Zero and negative values go into a bucket with the bound 0. The quantile q of n values is
//     the value of rank max(1, ⌈q·n⌉) in ascending order. If its bucket holds k values, the i-th of them
//     (from 1) is estimated as upper·2^(i/k - 1).
//   - by() adds a label for each attribute that has a value, with the name and order used in the query. If
//     no attribute has a value, the first gets a label with the value nil. A series without such labels
//     and without a quantile or bucket label has LabelName.
//   - Series are sorted label by label: by name, then by the type and content of the value.
//   - TopK and BottomK select at each point separately. They break ties as Tempo does: TopK keeps the
//     series whose labels sort first as text or have the larger numbers, and BottomK keeps the series
//     whose labels sort last or have the smaller numbers.
//   - Arithmetic matches series with equal labels, ignoring label order and LabelName. If one side has a
//     series without other labels, it matches every otherwise unmatched series of the other side. The
//     result has no point where either side has none, or where it divides by 0. If both sides have
//     LabelName, the result's is, for example, `(rate / rate)`.
//   - A series without points is omitted, unless it has LabelError.

// Labels that are not attributes.
const (
	LabelName     = "__name__" // the function name, on series without by()
	LabelQuantile = "p"        // Float: the quantile, for QuantileOverTime
	LabelBucket   = "__bucket" // Float: the upper bound, for HistogramOverTime
	LabelMeta     = "__meta_type"
	LabelError    = "__meta_error"
)

// CompareOverTime counts the spans that have each value of each attribute. It covers the attributes of
// spans, resources, scopes and events, and the span's name, kind, status, status message and root. Each
// distinct element of an array counts once.
//
// Every series has LabelMeta and a label for the attribute and its value. Only the TopN most frequent
// values are returned, with ties going to the value that sorts first. If there are more values, a series
// without points reports that: it has LabelError, and its attribute label is nil. Totals also have a nil
// attribute label, and count the spans that have the attribute with any value.
const (
	MetaBaseline       = "baseline"
	MetaSelection      = "selection"
	MetaBaselineTotal  = "baseline_total"
	MetaSelectionTotal = "selection_total"
	ErrorTooManyValues = "__too_many_values__"
)
