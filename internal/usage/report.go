package usage

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/storage/manifest"
)

// chartedRows is how many rows of each dimension have points.
const chartedRows = 6

// Report is a tenant's usage. Times are Unix milliseconds, and durations are seconds.
type Report struct {
	// Total covers the time range and the filters. Without those, its stored bytes equal the bytes of Blocks.
	Total Size `json:"total"`
	// Blocks describes all of the tenant's blocks, exactly.
	Blocks Blocks `json:"blocks"`
	// Sample says what the division is estimated from.
	Sample Sample `json:"sample"`
	// Price is nil if none is configured.
	Price *Price `json:"price,omitempty"`
	// By has a table for each of service, namespace, operation and attribute. The rows of each add up to Total, and so
	// do Points.
	By     map[Dimension]Table `json:"by"`
	Start  int64               `json:"start"`
	Step   float64             `json:"step"`
	Points Points              `json:"points"`

	// Savings cover the time range, whatever the filters.
	Savings   []Saving    `json:"savings"`
	Retention []Retention `json:"retention"`
	// Deletions has the unfinished ones among the newest 100.
	Deletions []Deletion `json:"deletions"`
	Archive   Archive    `json:"archive"`
	// LogRecords is nil if the tenant has none. No other field counts them, except for the bytes of Archive.
	LogRecords *LogRecords `json:"logRecords,omitempty"`
}

// Size is the size of some spans, or of one attribute.
type Size struct {
	// Spans counts the values for an attribute.
	Spans int64 `json:"spans"`
	// ReceivedBytes is the size of the stored spans as uncompressed OTLP.
	ReceivedBytes int64   `json:"receivedBytes"`
	StoredBytes   int64   `json:"storedBytes"`
	MonthlyCost   float64 `json:"monthlyCost,omitempty"`
}

// Blocks is the size of some blocks.
type Blocks struct {
	Count       int     `json:"count"`
	Spans       uint64  `json:"spans"`
	Bytes       int64   `json:"bytes"`
	MonthlyCost float64 `json:"monthlyCost,omitempty"`
}

// Sample describes what was read, of the blocks that overlap the time range.
type Sample struct {
	Blocks   int    `json:"blocks"`
	OfBlocks int    `json:"ofBlocks"`
	Spans    uint64 `json:"spans"`
	OfSpans  uint64 `json:"ofSpans"`
}

// Price is the configured rate.
type Price struct {
	PerGBMonth float64 `json:"perGBMonth"`
	Currency   string  `json:"currency"`
}

// Table has the largest rows of a dimension. Count includes the rows that were added up as "other".
type Table struct {
	Rows  []Row `json:"rows"`
	Count int   `json:"count"`
}

// Row is the usage of one service, namespace, operation or attribute.
type Row struct {
	Name string `json:"name"`
	// Summary is set if Name is a description, such as "other".
	Summary bool `json:"summary,omitempty"`
	// Service is the service of an operation. For an attribute it is the service that causes most of its
	// stored bytes, namely ServiceShare of them.
	Service      string  `json:"service,omitempty"`
	ServiceShare float64 `json:"serviceShare,omitempty"`
	Size
	// Points is set for the six largest rows.
	Points *Points `json:"points,omitempty"`
}

// Points are bytes by the start of their spans.
type Points struct {
	Received []int64 `json:"received"`
	Stored   []int64 `json:"stored"`
}

// apportion rounds amounts so that they add up to a total.
func apportion(amounts []amount, of func(*amount) float64, total int64) []int64 {
	out, all := make([]int64, len(amounts)), 0.0
	for i := range amounts {
		all += of(&amounts[i])
	}
	sum, given := 0.0, int64(0)
	for i := range amounts {
		sum += of(&amounts[i])
		out[i] = int64(math.Round(ratio(sum, all)*float64(total))) - given
		given += out[i]
	}
	return out
}

func spansOf(a *amount) float64    { return a.spans }
func receivedOf(a *amount) float64 { return a.received }
func storedOf(a *amount) float64   { return a.stored }

func pointsOf(amounts []amount, total Size) Points {
	return Points{apportion(amounts, receivedOf, total.ReceivedBytes), apportion(amounts, storedOf, total.StoredBytes)}
}

func (s *Service) sizeOf(a amount) Size {
	stored := int64(math.Round(a.stored))
	return Size{int64(math.Round(a.spans)), int64(math.Round(a.received)), stored, s.cost(stored)}
}

func (s *Service) report(sums *sums, a axis, limit int) *Report {
	r := &Report{Total: s.sizeOf(sums.total), By: map[Dimension]Table{}, Start: a.start, Step: float64(a.step) / 1000}
	if s.cfg.StoragePrice > 0 {
		r.Price = &Price{s.cfg.StoragePrice, s.cfg.Currency}
	}
	r.Points = pointsOf(sums.overTime(a, 1, func(p *profile, add func(int32, int, amount)) {
		for i := range p.totals {
			add(int32(i), 0, p.totals[i])
		}
	})[0], r.Total)
	for _, d := range dimensions {
		r.By[d] = s.table(sums, d, a, limit, r.Total)
	}
	return r
}

// largestFirst returns the keys of rows by their stored bytes, with "other" last.
func largestFirst(rows map[rowKey]*amount) []rowKey {
	stored := func(k rowKey) float64 {
		if k == (rowKey{name: otherLabel}) {
			return -1
		}
		return rows[k].stored
	}
	return slices.SortedFunc(maps.Keys(rows), func(a, b rowKey) int {
		return cmp.Or(cmp.Compare(stored(b), stored(a)), cmp.Compare(a.name.name, b.name.name), cmp.Compare(a.service.name, b.service.name))
	})
}

func (s *Service) table(sums *sums, d Dimension, a axis, limit int, total Size) Table {
	rows := sums.rows[d]
	keys := largestFirst(rows)
	amounts := make([]amount, min(len(keys), limit+1))
	for i, k := range keys {
		amounts[min(i, limit)].add(*rows[k])
	}
	t := Table{Rows: make([]Row, len(amounts)), Count: len(keys)}
	if len(keys) > limit+1 {
		keys = append(keys[:limit], rowKey{name: otherLabel})
	}
	spans, received, stored := apportion(amounts, spansOf, total.Spans), apportion(amounts, receivedOf, total.ReceivedBytes), apportion(amounts, storedOf, total.StoredBytes)
	var main map[label]rowKey
	if d == ByAttribute {
		main = sums.mainServices()
	}
	charted := map[rowKey]int{}
	for i, k := range keys {
		row := &t.Rows[i]
		*row = Row{Name: k.name.name, Summary: k.name.summary, Service: k.service.name, Size: Size{spans[i], received[i], stored[i], s.cost(stored[i])}}
		if d == ByAttribute {
			row.Spans = int64(math.Round(amounts[i].spans))
			if by, ok := main[k.name]; ok && k.name != otherLabel {
				row.Service, row.ServiceShare = by.service.name, ratio(sums.services[by].stored, amounts[i].stored)
			}
		}
		if i < chartedRows && k != (rowKey{name: otherLabel}) {
			charted[k] = i
		}
	}
	series := sums.overTime(a, len(charted), func(p *profile, add func(int32, int, amount)) { p.eachOfRows(d, charted, add) })
	for i := range series {
		t.Rows[i].Points = new(pointsOf(series[i], t.Rows[i].Size))
	}
	return t
}

// eachOfRows calls add with the amounts that belong to some numbered rows.
func (p *profile) eachOfRows(d Dimension, rows map[rowKey]int, add func(origin int32, row int, a amount)) {
	if d != ByAttribute {
		for i := range p.origins {
			if row, ok := rows[p.origins[i].key(d)]; ok {
				add(int32(i), row, p.totals[i])
			}
		}
		return
	}
	for i := range p.cells {
		if row, ok := rows[rowKey{name: p.attributes[p.cells[i].attribute]}]; ok {
			add(p.cells[i].origin, row, p.cells[i].amount)
		}
	}
}

// mainServices returns, for each attribute, the key in services that has the most bytes.
func (s *sums) mainServices() map[label]rowKey {
	main := map[label]rowKey{}
	for _, k := range largestFirst(s.services) {
		if _, ok := main[k.name]; !ok && !k.service.summary {
			main[k.name] = k
		}
	}
	return main
}

func (r *Report) describeBlocks(state *manifest.State, within []blockUsage, cost func(int64) float64) {
	r.Blocks.Count = len(state.Blocks)
	for _, e := range state.Blocks {
		r.Blocks.Spans, r.Blocks.Bytes = r.Blocks.Spans+e.Rows(), r.Blocks.Bytes+int64(e.Bytes())
	}
	r.Blocks.MonthlyCost = cost(r.Blocks.Bytes)
	for _, b := range within {
		if b.own {
			r.Sample.Blocks, r.Sample.Spans = r.Sample.Blocks+1, r.Sample.Spans+b.profile.sampled
		}
		if b.Rows() > 0 {
			r.Sample.OfBlocks, r.Sample.OfSpans = r.Sample.OfBlocks+1, r.Sample.OfSpans+b.Rows()
		}
	}
}
