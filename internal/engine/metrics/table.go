package metrics

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/cellindex"
	"github.com/clewtrace/clew/internal/engine/groupkeys"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// table answers a traceql.TableRequest, a range of groups at a time. It holds at most twice the rows of the answer.
type table struct {
	traceql.Table
	query *metricsQuery
	most  int // it falls if the rows do not fit into memory
	rows  []tableRow
	bytes int64
	floor *tableRow // the last row that was kept when some were dropped

	cells []cellindex.Cell // scratch space
}

type tableRow struct {
	key   string
	cells []traceql.Cell
}

// checkTable returns an error unless the query has the form that its traceql.TableRequest needs.
func (q *metricsQuery) checkTable() error {
	r, first := q.request.Table, q.pipelines[0]
	isOdd := func(p *metricsPipeline) bool {
		hasOtherGroups := len(p.By) > 0 && !slices.Equal(p.byNames, first.byNames)
		return hasOtherGroups || p.Compare != nil || p.Func == traceql.HistogramOverTime || len(p.Second) > 0
	}
	hasRank := r.RankBy >= traceql.BySpans && r.RankBy < len(q.pipelines)
	if !q.request.Instant || r.Rows < 1 || !hasRank || len(first.By) == 0 || slices.ContainsFunc(q.pipelines, isOdd) {
		return &traceql.RequestError{Field: "q", Reason: "is no table: that needs an instant query whose functions have one value for the same groups"}
	}
	return nil
}

// add takes the groups that m has counted.
func (t *table) add(ctx context.Context, m *Aggregator) error {
	columns := slices.Collect(m.seriesCounters)
	t.Totals = make([]traceql.Cell, len(columns)) // each pass counts them whole
	for i, c := range columns {
		if len(c.By) == 0 {
			t.Totals[i] = t.cell(c, groupkeys.Key{})
		}
	}
	blank := new(groupkeys.Builder).Of(make([]traceql.Value, len(columns[0].By)))
	counted := m.counted()
	check := storage.NewCancelCheck(ctx)
	cells := make([]traceql.Cell, len(columns))
	for _, key := range columns[0].keys.All {
		if err := check.Step(len(columns)); err != nil {
			return err
		}
		if !counted.Has(key.Hash) || !t.hasSpans(columns[0], key) {
			continue
		}
		for i, c := range columns {
			if len(c.By) > 0 {
				cells[i] = t.cell(c, key)
			}
		}
		if key.Text == blank.Text {
			t.Blank = slices.Clone(cells)
		} else {
			t.offer(tableRow{key.Text, cells})
		}
	}
	return nil
}

// hasSpans leaves the cell of a group in t.cells. A counter may know a group whose spans are all outside the time range.
func (t *table) hasSpans(c *seriesCounter, key groupkeys.Key) bool {
	group, isKnown := c.keys.Find(key)
	if isKnown {
		t.cells = c.cellsOf(group, t.cells)
	}
	return isKnown && len(t.cells) > 0
}

func (t *table) cell(c *seriesCounter, key groupkeys.Key) (out traceql.Cell) {
	if !t.hasSpans(c, key) {
		return out
	}
	n := t.cells[0].Number
	if c.hasBins {
		spans := c.bins[n].Count()
		out.Value = c.unit(c.bins[n].Quantile(c.Quantiles[0], spans).Middle())
		out.Spans = math.Round(spans*1000) / 1000 // the last digits of weights depend on the order of the spans
		return out
	}
	out.Value = c.value(n)
	if c.hasSpans {
		out.Spans, out.Stored = c.count(n), c.spans[n]
	}
	return out
}

// offer keeps a copy of a row, unless enough others rank higher.
func (t *table) offer(r tableRow) {
	t.Groups++
	if t.floor != nil && t.compare(r, *t.floor) > 0 {
		return
	}
	t.rows = append(t.rows, tableRow{strings.Clone(r.key), slices.Clone(r.cells)})
	t.bytes += r.bytes()
	if t.bytes > t.query.maxBytes {
		t.most = min(t.most, max(len(t.rows)*3/4, 1))
		t.keepBest()
	} else if len(t.rows) >= 2*t.most {
		t.keepBest()
	}
}

func (t *table) keepBest() {
	slices.SortFunc(t.rows, t.compare)
	if len(t.rows) <= t.most {
		return
	}
	for _, r := range t.rows[t.most:] {
		t.bytes -= r.bytes()
	}
	t.rows = slices.Delete(t.rows, t.most, len(t.rows))
	t.floor = new(t.rows[t.most-1])
}

// compare puts the higher ranked row first.
func (t *table) compare(a, b tableRow) int {
	if by := t.query.request.Table.RankBy; by != traceql.BySpans && a.cells[by].Value != b.cells[by].Value {
		return cmp.Compare(b.cells[by].Value, a.cells[by].Value)
	}
	return cmp.Or(cmp.Compare(b.cells[0].Spans, a.cells[0].Spans), strings.Compare(a.key, b.key))
}

// bytes includes the labels that the row gets in the answer.
func (r tableRow) bytes() int64 {
	const fixed = unsafe.Sizeof(r) + unsafe.Sizeof(traceql.Row{}) + unsafe.Sizeof(traceql.Attribute{})
	return int64(int(fixed) + len(r.key) + len(r.cells)*int(unsafe.Sizeof(traceql.Cell{})))
}

func (t *table) answer() *traceql.Table {
	t.keepBest()
	out := t.Table
	out.Rows = make([]traceql.Row, len(t.rows))
	for i, r := range t.rows {
		out.Rows[i] = traceql.Row{Labels: t.query.pipelines[0].appendLabels(nil, groupkeys.Key{Text: r.key}), Cells: r.cells}
	}
	return &out
}
