package sql

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// keyFamilies has keys that a SQL engine could take for each other, for other columns, or for syntax.
var keyFamilies = [][]string{
	{"orderId", "orderID", "ORDERID", "orderId_1", "orderID_1", "orderId:1"},
	{"é", "É", "e\u0301", "ß", "ẞ", "ss", "σ", "ς", "Σ"},
	{"k", "K", "\u212a", "i", "I", "İ", "ı"},
	{"", " ", ".", "a.b", "a.B", "a", "s.a", "a.", "a[0]", "$", "$.a", "/a", "*"},
	{"'", "''", `"`, `""`, `\`, `a\`, "`", "--", "/*", ";", "$$", "$1", "?", "#1", "{{.}}"},
	{"a b", "a\u00a0b", "a\u2003b", "a\ufeffb", "a\u2028b", "a\tb", "a\r\nb", "a\x00b", "a\x00c", "<&>", "😀"},
	{"name", "Name", "trace_id", "weight", "id", "filename", "file_row_number", "attributes", "attrs_json", "block", "attribute_12", "x"},
	{strings.Repeat("long", 64), strings.Repeat("LONG", 64), strings.Repeat("long", 65)},
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// randomKey returns a key of a family, or two of them joined.
func randomKey(r *rand.Rand, family []string) string {
	if r.IntN(8) == 0 {
		return pick(r, family...) + pick(r, pick(r, keyFamilies...)...)
	}
	return pick(r, family...)
}

const valueTypes = 8

// randomValue returns a value of a type, and what docs/analyses.md says that its JSON decodes to.
func randomValue(r *rand.Rand, typ int) (sent, shown any) {
	switch typ {
	case 0:
		sent = pick(r, "7", "null", "true", randomKey(r, pick(r, keyFamilies...)))
	case 1:
		sent = pick(r, 0, -1, math.MinInt64, math.MaxInt64, r.Int64())
	case 2:
		sent = pick(r, 7, 19.99, 1e21, 5e-324, -math.MaxFloat64, r.NormFloat64())
	case 3:
		n := r.IntN(3)
		return []float64{math.NaN(), math.Inf(1), math.Inf(-1)}[n], []string{"NaN", "Infinity", "-Infinity"}[n]
	case 4:
		sent = r.IntN(2) == 0
	case 5:
		b := []byte{0xff, 0, byte(r.Uint32())}[:1+r.IntN(3)]
		return b, base64.StdEncoding.EncodeToString(b)
	case 6:
		inner, innerShown := randomValue(r, r.IntN(valueTypes))
		if r.IntN(2) == 0 {
			return []any{inner}, []any{innerShown}
		}
		return map[string]any{"id": inner, "ID": true}, map[string]any{"id": innerShown, "ID": true}
	}
	return sent, sent
}

// typed replaces the numbers in decoded JSON with int64 or float64, as they are spelled.
func typed(v any) any {
	switch v := v.(type) {
	case json.Number:
		if strings.ContainsAny(string(v), ".eE") {
			return must(v.Float64())
		}
		return must(v.Int64())
	case []any:
		for i := range v {
			v[i] = typed(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = typed(v[key])
		}
	}
	return v
}

// field is a key, and the type that most of its values have.
type field struct {
	key string
	typ int
}

func randomFields(r *rand.Rand) (fields []field) {
	for range 1 + r.IntN(3) {
		family := pick(r, keyFamilies...)
		for range 1 + r.IntN(5) {
			fields = append(fields, field{randomKey(r, family), r.IntN(valueTypes)})
		}
	}
	return fields
}

// fill gives m most of the fields, and returns what SQL must show.
func fill(r *rand.Rand, m pcommon.Map, fields []field) map[string]any {
	want := m.AsRaw()
	for _, f := range fields {
		switch r.IntN(10) {
		case 0:
			continue
		case 1:
			f.typ = r.IntN(valueTypes)
		}
		sent, shown := randomValue(r, f.typ)
		if err := m.PutEmpty(f.key).FromRaw(sent); err != nil {
			panic(err)
		}
		want[f.key] = shown
	}
	return want
}

// TestRandomKeys compares all attributes in the views and in an export with those that were sent.
func TestRandomKeys(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l, r := newLab(t), rand.New(rand.NewPCG(testseed.New(t), 1))
	const blocks, spans = 16, 6
	want := map[string]map[string]any{} // by "PLACE|TRACE"
	fields := []field{{"orderId", 0}, {"orderID", 0}, {"amount", 2}}
	for b := range blocks {
		td := ptrace.NewTraces()
		for n := b * spans; n < (b+1)*spans; n++ {
			rs, s := addSpan(td, "shop", n)
			places := []pcommon.Map{s.Attributes(), rs.Resource().Attributes(), rs.ScopeSpans().At(0).Scope().Attributes(),
				s.Events().AppendEmpty().Attributes(), s.Links().AppendEmpty().Attributes()}
			for i, place := range []string{"span", "resource", "scope", "event", "link"} {
				want[place+"|"+traceID(n).String()] = fill(r, places[i], fields)
			}
		}
		l.add(block.WriteOptions{Promotion: pick(r, block.DefaultPromotion(), block.DefaultPromotion(), block.Promotion{MaxColumns: 4, MinShare: 0.5})}, marshal(t, td))
		if r.IntN(4) > 0 { // otherwise the next block has the same keys, perhaps in another order
			fields = randomFields(r)
		}
	}
	l.hide(manifest.AddTombstone{Attribute: "span.orderId"}, 0, 1)
	delete(want["span|"+traceID(0).String()], "orderId")
	delete(want["span|"+traceID(1).String()], "orderId")

	const query = `CREATE MACRO text(j) AS hex(j::VARCHAR);
		SELECT unnest(['span', 'resource', 'scope']), trace_id, unnest([text(attributes), text(resource), text(scope_attributes)]) FROM spans;
		SELECT 'event', trace_id, text(attributes) FROM events;
		SELECT 'link', trace_id, text(attributes) FROM links`
	for name, tables := range map[string]string{"views": l.views(), "export": exported(l.export(), "")} {
		for _, version := range duckDBVersions {
			out, err := runIn(t, npmDuckDB(t, version), l.dataDir, nil, tables+query)
			rows := strings.Fields(out)
			if err != nil || len(rows) != len(want) {
				t.Fatalf("%s in DuckDB %s: %v, want %d rows: %.1000s", name, version, err, len(want), out)
			}
			for _, row := range rows {
				cut := strings.LastIndex(row, "|")
				object := string(must(hex.DecodeString(row[cut+1:])))
				decoder := json.NewDecoder(strings.NewReader(object))
				decoder.UseNumber()
				var got any
				if err := decoder.Decode(&got); err != nil || !reflect.DeepEqual(typed(got), want[row[:cut]]) {
					t.Fatalf("%s in DuckDB %s: %s has\n%s (%v), want\n%#v", name, version, row[:cut], object, err, want[row[:cut]])
				}
			}
		}
	}
}

// TestTimesAreCutToMicroseconds has nanoseconds, which DuckDB 2.0 reads, and would round.
func TestTimesAreCutToMicroseconds(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l := newLab(t)
	td := ptrace.NewTraces()
	for n, start := range []pcommon.Timestamp{now + 999_999_999, 1, math.MaxInt64, math.MaxInt64 + 1, math.MaxInt64 + 2, math.MaxUint64} {
		_, s := addSpan(td, "shop", n)
		s.SetStartTimestamp(start)
		s.Events().AppendEmpty().SetTimestamp(start + 2000)
	}
	l.add(block.WriteOptions{}, marshal(t, td))
	l.expect("SELECT typeof(start_time), epoch_us(start_time), epoch_us(event_time) FROM events",
		fmt.Sprintf("TIMESTAMP WITH TIME ZONE|%d|%d", now/1000+999_999, now/1000+1_000_001), "--start", "2023-11-14T22:13:20Z", "--end", "2023-11-14T22:13:21Z")
	l.expect("SELECT count(start_time), (SELECT count(event_time) FROM events) FROM spans", "6|6")
}
