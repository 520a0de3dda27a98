// Package traceqltest checks answers to TraceQL queries against a reference evaluator, which loops over
// plain spans one at a time. It also generates random spans and queries. It shares no code with the
// engine, and only tests import it.
//
// This comment specifies the semantics of searches wherever the language leaves them open or Clew makes
// its own choice. querier/traceql/series.go does the same for metrics queries.
//
// # Spans
//
// The data is a set: a span that arrived more than once counts once. Trees are built as trace.Linker
// builds them, from all spans of a trace. A pipeline is evaluated on all of them too. The time range of a
// request then chooses which of the resulting spans are returned or counted, namely those that start in [Start, End).
//
// # Fields
//
//   - .a is the span's attribute, or the resource's if the span has none. If a key repeats, the first
//     value is used. An attribute without a value is nil.
//   - The language cannot express maps and bytes. They are not nil, but every comparison with them is
//     false. They are treated as nil where a value is needed (by, select, aggregates) and inside arrays.
//   - statusMessage, instrumentation:name and instrumentation:version are nil if empty. span:parentID is
//     nil if the span has no parent ID. rootName and rootServiceName are as in storage.Summary, and nil if
//     every span of the trace has a parent ID.
//   - IDs are strings of 16 and 32 lower-case hexadecimal digits.
//   - A span that ends before it starts has duration 0. A trace ends when its last span ends. An event may
//     precede the start of its span.
//   - An array attribute with a single non-nil element is treated as that element.
//   - event. and link. fields are arrays with one element per event or link, in order. An element is nil
//     if its event or link lacks the field, and the whole field is nil if all of them lack it.
//   - parent. fields are the fields of the span's parent in the tree, or nil if it has no parent.
//   - trace.x is the span attribute x as text, of the span or else of its nearest ancestor that has one. Without any, it
//     is the first in preorder within the smallest subtree around the span that has one, or else within the trace. Only
//     numbers, booleans and strings other than "" have a text, and an array keeps the elements that have one. The by of a
//     metrics function treats such an array like that of an event field.
//   - nestedSetLeft and nestedSetRight come from a counter that starts at 1 and advances whenever a
//     depth-first traversal enters or leaves a span. Roots and siblings are ordered by (start, ID,
//     identity). nestedSetParent is the nestedSetLeft of the parent in the tree. For a span without a
//     parent in the tree, it is -1 if the span has no parent ID, and 0 otherwise.
//
// # Expressions
//
//   - x = nil and x != nil, with the literal nil, test whether x is present. nil = nil and nil != nil are
//     both false. Any other operation on nil gives nil, and any other comparison with nil is false.
//   - Int, Float and Duration (in nanoseconds) compare as numbers: exactly if neither side is a Float, and
//     otherwise as float64. Strings compare bytewise. Every other type compares only with itself, and only
//     by = and !=. For incompatible types, both = and != are false.
//   - Arrays are paired element by element, and the shorter array is padded with nil. Fields of the same
//     event are therefore paired with each other. A value that is not an array is paired with every
//     element.
//   - Pairs that contain nil are skipped. != and !~ are true if at least one pair remains and they hold
//     for all remaining pairs. Other comparisons are true if they hold for any pair. A nested array counts
//     as its elements.
//   - && and || treat anything other than true as false. !x is true if x is false, but not if x is nil or
//     is not a boolean. {x} selects the spans for which x is true. An array counts as true if any element
//     is true, and as false if any element is false.
//   - Arithmetic on arrays gives an array of results, or nil if all results are nil.
//   - For two Ints, + - * / % give an Int, which wraps around on overflow. Division by zero gives nil. All
//     other arithmetic, and always ^, uses float64 and gives a Float, with durations in nanoseconds.
//     Arithmetic on a non-number gives nil.
//
// # Spansets
//
// A pipeline begins with one spanset, which holds all spans of the trace. A spanset that becomes empty is dropped, also
// when the time range is applied at the end. A trace matches if any spanset remains.
//
//   - Selecting spans keeps the attributes of the spanset. In A op B, both sides are evaluated on the same
//     spanset. The output of a pipeline in parentheses counts as one set of spans, without attributes.
//   - A && B needs a span on both sides. A structural operator keeps the spans of B that have the relation
//     to any span of A. With `!` it keeps the spans of B that have the relation to none, which is all of B
//     if A is empty. With `&` it also keeps the spans of A that have a partner in B. Siblings are two
//     spans with the same parent in the tree.
//   - Aggregates use finite numbers, including those in arrays, and skip other values. They are nil if
//     there are no such numbers. count() counts spans.
//   - The result of an aggregate is an Int if all values are Ints, a Duration if all are Durations, and
//     otherwise a Float. Sums are computed exactly and then rounded, and a sum of Ints that overflows
//     int64 is a Float. If all values are Durations, avg is a Duration truncated to nanoseconds. Otherwise
//     it is the rounded sum divided by the count.
//   - count_distinct counts the distinct non-nil values. Two values are equal if their type and content
//     are. Array elements count separately, except that an array attribute is a single value.
//   - A scalar filter adds its aggregates as attributes, from left to right, named by their canonical
//     text. An existing attribute with that name gets the new value.
//   - by(x) makes one spanset for each distinct value of x, including nil, and gives it the attribute
//     `by(x)`. Values are equal as for count_distinct. A span with an array joins the spanset of each
//     non-nil element, but again an array attribute is a single value. The spansets are ordered by their
//     first spans in preorder.
//   - coalesce() makes one spanset without attributes.
//
// # The order of spans
//
// Spans are in the same order as in Tempo's engine, wherever the query alone determines that order.
//
//   - The spans of a trace are sorted by (start, ID), and then by their position in preorder. Filters keep
//     this order.
//   - A && B and A || B return the side with fewer spans first, or B if the sides are equally large. The
//     spans that only the other side has follow. Each side keeps its order.
//   - Structural operators keep the order of B. The operators with `&` instead traverse A and B in
//     preorder. A &> B lists each parent's children, and then the parent. A &>> B lists the descendants
//     down one path, each below the previous one, then their ancestors, and then the next path. A &~ B
//     goes parent by parent, and lists for each span of B its siblings in A and then the span itself. A
//     span appears only at its first position. A &< B is B &> A, and A &<< B is B &>> A.
//   - When several spansets are merged, by coalesce() or as an operand in parentheses, the spans are
//     sorted by (start, ID) again.
//
// # Answers
//
//   - Traces are ordered by start, newest first, and then by ID. `order by` sorts first by the trace's
//     start, duration or number of error spans, ascending or descending, and uses the default order for
//     ties. Its limit applies to all pages together.
//   - A spanset returns its first spans, up to the request's limit.
//   - A span is returned with each field that the query names and that has a value, once, in the order of
//     the query text. As in Tempo, attributes are named without their scope. Other fields, and fields of
//     parents, are named by their canonical text. Fields that appear elsewhere in the answer are omitted:
//     name, duration, span:id, traceDuration, rootName, rootServiceName and trace:id.
//   - With the hint extrapolate=true, metrics count each span by its weight; see weightOf. Redacted spans
//     weigh 1. Other hints never change an answer.
package traceqltest
