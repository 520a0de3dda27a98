// Package sqlviews writes the statements that give DuckDB the views spans, events and links on a tenant's
// blocks, for clew sql views. docs/sql.md describes the views.
//
// SQL cannot tell which spans are duplicates, because that depends on columns that only Clew decodes. So Clew
// decides which rows count, as it does for a query, and the statements list the others by their row numbers.
// They therefore contain no trace ID, and of attributes only keys.
//
//	marks.go      the rows that are hidden or redacted
//	merged.go     the spans that are made of several rows
//	groups.go     the blocks that can be read together, and their attribute columns
//	location.go   where DuckDB finds the files
//	views.sql     the statements
package sqlviews

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
)

// Options configure the views.
type Options struct {
	Location Location
	// Within restricts the views to the spans that start in a time range, which is cut to whole microseconds.
	Within storage.TimeRange
}

// Summary describes the views.
type Summary struct {
	Blocks int
	// Hidden counts the rows of those blocks that the views leave out.
	Hidden uint64
}

// firstFormat is the first block format in which SQL engines can read resources and all attributes.
const firstFormat = 4

//go:embed views.sql
var viewsSQL string

// script is the data of views.sql. Its exported strings are SQL.
type script struct {
	Header, Setup string
	Blocks        []scriptBlock
	Groups        []*group
	Marks         marks
	Merged        []mergedSpan
	Range         string
	// WeightValue is the value of the tenant's weight attribute, or empty if it has none.
	WeightValue string
	Probability bool
	// ServiceWeight is the weight of a span that has neither a threshold nor the attribute.
	ServiceWeight string
}

type scriptBlock struct {
	Number int
	*manifest.Entry
}

// Write writes the statements. It writes nothing if the views could not be exact.
func Write(ctx context.Context, w io.Writer, r *offline.Reader, o Options) (sum Summary, err error) {
	within := storage.TimeRange{Start: o.Within.Start / 1000 * 1000, End: (o.Within.End + 999) / 1000 * 1000}
	if err := checkFormats(r.Manifest, within); err != nil {
		return sum, err
	}
	s := &script{Setup: o.Location.setup, Range: rangeCondition(within), Header: fmt.Sprintf("tenant %s, manifest version %d", r.Tenant, r.Manifest.Version)}
	s.useWeightAttribute(ctx, r.Rules)
	s.ServiceWeight = serviceWeight(r.Rules)
	copies := copiesBySpan{}
	err = r.Blocks(ctx, within, func(b *offline.Block) error {
		counted := uint64(b.Counted.Count())
		if counted == 0 && len(b.Copies) == 0 {
			return nil
		}
		number := len(s.Blocks)
		s.Blocks = append(s.Blocks, scriptBlock{number, b.Entry})
		s.Groups = addToGroup(s.Groups, o.Location.file(backend.BlockPrefix(r.Tenant, b.ID)+block.DataObject), b.Columns)
		sum.Blocks, sum.Hidden = sum.Blocks+1, sum.Hidden+b.Rows()-counted
		return cmp.Or(s.Marks.add(number, b), copies.add(number, b, within))
	})
	if err == nil {
		s.Merged, err = copies.merge()
	}
	if err != nil {
		return sum, err
	}
	sum.Hidden -= uint64(len(s.Merged))
	t, err := template.New("views.sql").Parse(viewsSQL)
	if err != nil {
		return sum, err
	}
	buffer := bufio.NewWriter(w)
	if err := t.Execute(buffer, s); err != nil {
		return sum, err
	}
	return sum, buffer.Flush()
}

// checkFormats refuses blocks that lack the columns for SQL.
func checkFormats(m *manifest.State, within storage.TimeRange) error {
	var old []*manifest.Entry
	var last uint64
	for _, e := range m.Blocks {
		inRange := func(p *manifest.Part) bool {
			return p.Traces > 0 && snapshot.Extent{From: p.MinStart, To: p.MaxStart}.In(within)
		}
		if e.MinReader < firstFormat && (inRange(&e.Normal) || inRange(&e.OutOfWindow)) {
			old, last = append(old, e), max(last, e.Normal.MaxStart, e.OutOfWindow.MaxStart)
		}
	}
	if len(old) == 0 {
		return nil
	}
	after := time.Unix(int64(last/1e9)+1, 0).UTC().Format(time.RFC3339)
	return fmt.Errorf(`SQL cannot read the resources, events and links in blocks before format %d, and the time range has %d of them, such as %s
the compactor rewrites them, unless compactor.upgrade_rate_bytes is 0
until then, leave them out with --start %s, or use clew export, which reads every format`, firstFormat, len(old), old[0].ID, after)
}

func rangeCondition(t storage.TimeRange) string {
	if t == (storage.TimeRange{}) {
		return ""
	}
	at := func(nanos uint64) string {
		return "TIMESTAMPTZ " + literal(time.UnixMicro(int64(nanos/1000)).UTC().Format("2006-01-02 15:04:05.999999+00"))
	}
	condition := "start_time >= " + at(t.Start)
	if t.End != 0 {
		condition += " AND start_time < " + at(t.End)
	}
	return condition
}

func (s *script) useWeightAttribute(ctx context.Context, rules *derived.Rules) {
	var values []string
	for _, f := range rules.WeightFields() {
		pointer := literal("/" + pointerEscapes.Replace(f.Key))
		switch f.Of {
		case storage.OfSpan:
			values = append(values, "json_extract_string(attributes, "+pointer+")")
		case storage.OfResource:
			values = append(values, "json_extract_string(resource, "+pointer+")")
		}
	}
	s.WeightValue, s.Probability = strings.Join(values, ", "), rules.Config().WeightAttributeIs == derived.Probability
}

// serviceWeight returns an expression for the weight that the tenant's sampling ratios give a row.
func serviceWeight(rules *derived.Rules) string {
	c := rules.Config()
	if len(c.EarlierRatios) == 0 {
		return weightByRatios(c.SamplingRatios)
	}
	var cases strings.Builder
	for _, p := range c.EarlierRatios {
		fmt.Fprintf(&cases, " WHEN %s THEN %s", rangeCondition(storage.TimeRange{End: uint64(p.Until) * 1e6}), weightByRatios(p.Ratios))
	}
	return fmt.Sprintf("CASE%s ELSE %s END", &cases, weightByRatios(c.SamplingRatios))
}

func weightByRatios(ratios map[string]float64) string {
	if len(ratios) == 0 {
		return "1"
	}
	weight := func(service string) string {
		return fmt.Sprintf("'%v'::DOUBLE", derived.WeightOfService(ratios, service)) // a bare number would be a DECIMAL
	}
	var b strings.Builder
	for _, service := range slices.Sorted(maps.Keys(ratios)) {
		fmt.Fprintf(&b, " WHEN %s THEN %s", literal(service), weight(service))
	}
	cases := b.String()
	isSidecar := fmt.Sprintf("json_extract_string(attributes, '/%s') = %s", derived.SidecarMark, literal(derived.SidecarMarkValue))
	application := `CASE WHEN ` + isSidecar + ` THEN regexp_extract(service, '(?s)^(.+)\.[^.]+$', 1) END`
	otherwise := fmt.Sprintf("CASE %s%s ELSE %s END", application, cases, weight(derived.AllServices))
	return fmt.Sprintf("CASE service%s ELSE %s END", cases, otherwise)
}

// literal returns a string literal.
func literal(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }
