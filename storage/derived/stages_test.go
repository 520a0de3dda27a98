package derived_test

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// otlpOf puts each example into a trace of its own, whose number is 1 + its index.
func otlpOf(examples []stageExample) ([]byte, ptrace.Traces) {
	traces := ptrace.NewTraces()
	all := spans.From(traces)
	for i, e := range examples {
		all.Add(spans.Span{
			Trace: spans.TraceID(uint64(i + 1)), ID: spans.ID(1), Start: time.Unix(1e9, 0),
			Name: e.name, Kind: e.kind, Scope: e.scope, Attributes: e.attributes,
		})
	}
	return all.OTLP(), traces
}

func batchOf(t testing.TB, otlp []byte) storage.Batch {
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(otlp, 1e18); err != nil {
		t.Fatal(err)
	}
	batches, err := set.Parts()[0].(storage.Scanner).Batches(context.Background())
	if err != nil || len(batches) != 1 {
		t.Fatal(len(batches), err)
	}
	return batches[0]
}

// stagesOf returns the stages of the examples, and checks that a batch gives the same as single spans do.
func stagesOf(t *testing.T, rules *derived.Rules, examples []stageExample) []derived.Stage {
	t.Helper()
	otlp, traces := otlpOf(examples)
	var stages []derived.Stage
	index := map[[16]byte]int{}
	for i, resource := range traces.ResourceSpans().All() {
		scope := resource.ScopeSpans().At(0)
		span := scope.Spans().At(0)
		stages = append(stages, derived.SpanStage(span, scope.Scope()))
		index[span.TraceID()] = i
		if stages[i] != derived.NoStage && !derived.MayHaveStage(span.Name()) {
			t.Errorf("%+v has a stage, but MayHaveStage denies it", examples[i])
		}
	}
	ctx := derived.NewContext(context.Background(), rules)
	b := batchOf(t, otlp)
	byRow, err := derived.Stages(ctx, b)
	if err != nil {
		t.Fatal(err)
	}
	if byRow == nil {
		byRow = make([]derived.Stage, b.Rows())
	} else if slices.Max(byRow) == derived.NoStage {
		t.Error("no span has a stage, but the result is not nil")
	}
	rows, err := b.Traces(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for row, id := range rows.IDs {
		i := index[id]
		if byRow[row] != stages[i] {
			t.Errorf("%+v: %q in a batch, but %q alone", examples[i], byRow[row], stages[i])
		}
	}
	return stages
}

func TestStagesOfInstrumentations(t *testing.T) {
	for want, examples := range stageExamples {
		for i, got := range stagesOf(t, nil, examples) {
			if got != want {
				t.Errorf("%+v: got %q, want %q", examples[i], got, want)
			}
			stagesOf(t, nil, examples[i:i+1]) // a batch then reads fewer fields
		}
	}
}

func TestOrdinaryNamesHaveNoStage(t *testing.T) {
	for _, name := range []string{
		"", "GET", "GET /connect", "CONNECT BY PRIOR id", "SELECT shop.connect", "pg.query:SELECT shop", "Connect", "open",
		"chat.Rooms/Connect", "db.connect.retry", "call pool.getConnection", "DNS lookup of all tenants", "getConnection",
	} {
		if derived.MayHaveStage(name) {
			t.Errorf("%q may have a stage", name)
		}
	}
}

func TestStageNames(t *testing.T) {
	for number, want := range []string{"", "pool", "dns", "connect", "tls", "part", ""} {
		if got := derived.Stage(number).String(); got != want {
			t.Errorf("stage %d is %q, want %q", number, got, want)
		}
	}
}

// watchedBatch records which columns are read, and fails to read one.
type watchedBatch struct {
	storage.Batch
	read   []storage.Field
	broken storage.FieldOf
}

var errBrokenColumn = errors.New("broken column")

func (b *watchedBatch) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	b.read = append(b.read, f)
	if f.Of == b.broken {
		return nil, errBrokenColumn
	}
	return b.Batch.Column(ctx, f)
}

func TestStagesReadFewColumns(t *testing.T) {
	ctx := context.Background()
	read := func(examples ...stageExample) []storage.Field {
		otlp, _ := otlpOf(examples)
		b := &watchedBatch{Batch: batchOf(t, otlp)}
		if _, err := derived.Stages(ctx, b); err != nil {
			t.Fatal(err)
		}
		return b.read
	}
	query := stageExample{"SELECT orders", client, attrs{"db.system": "postgresql", "db.statement": "SELECT 1"}, ""}
	if fields := read(query); len(fields) != 1 {
		t.Errorf("ordinary names: read %v", fields)
	}
	statement := storage.Field{Of: storage.OfSpan, Key: "db.statement"}
	if fields := read(query, stageExample{name: "pg-pool.connect"}); slices.Contains(fields, statement) {
		t.Errorf("a name that is clear: read %v", fields)
	}
	for _, f := range read(allStageExamples()...) {
		if !slices.Contains(derived.StageFields(), f) {
			t.Errorf("%v is read, but is not in StageFields", f)
		}
	}
}

func TestStagesReturnErrors(t *testing.T) {
	otlp, _ := otlpOf(allStageExamples())
	for _, broken := range []storage.FieldOf{storage.OfName, storage.OfKind, storage.OfSpan, storage.OfScopeName} {
		_, err := derived.Stages(context.Background(), &watchedBatch{Batch: batchOf(t, otlp), broken: broken})
		if !errors.Is(err, errBrokenColumn) {
			t.Errorf("field %d: got %v", broken, err)
		}
	}
}

func allStageExamples() (all []stageExample) {
	for stage := range derived.Part + 1 {
		all = append(all, stageExamples[stage]...)
	}
	return all
}

// mutatedExamples returns the examples, and variants with other names, kinds, scopes and values.
func mutatedExamples(rng *rand.Rand) []stageExample {
	all := allStageExamples()
	known := len(all)
	values := []any{nil, "", "connect", "CONNECT", 0, true, 1.5, []byte("connect"), attrs{}, []any{}, []any{1, "connect"}, []any{[]any{"connect"}}}
	affixes := []string{" ", "x", "\n", "é", "*", ".getConnection", "DataSource.getConnection", "CONNECT ", "DNS lookup "}
	fields := derived.StageFields()
	for range 300 {
		e := all[rng.IntN(len(all))]
		other := all[rng.IntN(known)]
		switch rng.IntN(8) {
		case 0:
			e.name += affixes[rng.IntN(len(affixes))]
		case 1:
			e.name = affixes[rng.IntN(len(affixes))] + e.name
		case 2:
			e.name = other.name
		case 3:
			e.kind = ptrace.SpanKind(rng.IntN(8) - 1)
		case 4:
			e.scope = []string{"", "MySqlConnector", "opentelemetry.instrumentation.sqlalchemy"}[rng.IntN(3)]
		default:
			changed := attrs{}
			maps.Copy(changed, e.attributes)
			changed[fields[rng.IntN(len(fields))].Key] = values[rng.IntN(len(values))]
			e.attributes = changed
		}
		all = append(all, e)
	}
	for _, v := range values {
		all = append(all, stageExample{"connect", client, attrs{"db.system": "redis", "db.statement": v}, ""})
	}
	return all
}

func TestStageConditions(t *testing.T) {
	examples := mutatedExamples(rand.New(rand.NewPCG(testseed.New(t), 0)))
	stages := stagesOf(t, nil, examples)
	otlp, _ := otlpOf(examples)
	data, err := traceqltest.Read(otlp)
	if err != nil {
		t.Fatal(err)
	}
	check := func(condition string, wanted ...derived.Stage) {
		// The condition must also work as an operand.
		query, err := traceql.Parse("{ false || " + condition + " && true }")
		if err != nil {
			t.Fatalf("%s: %v", condition, err)
		}
		found := map[[16]byte]bool{}
		for _, match := range data.Search(&traceql.SearchRequest{Query: query, Limit: len(examples)}).Traces {
			found[match.ID] = true
		}
		for i, e := range examples {
			if got := found[spans.TraceID(uint64(i+1))]; got != slices.Contains(wanted, stages[i]) {
				t.Errorf("%+v has the stage %q, but the condition for %d is %v", e, stages[i], wanted, got)
			}
		}
	}
	check(derived.NoStageCondition(), derived.NoStage)
	check(derived.StageCondition(), derived.PoolWait, derived.Lookup, derived.Connect, derived.Handshake, derived.Part)
	for _, wanted := range [][]derived.Stage{
		{derived.PoolWait}, {derived.Lookup}, {derived.Connect}, {derived.Handshake}, {derived.Part}, {derived.NoStage}, {9},
		{derived.PoolWait, derived.Connect}, {derived.Lookup, derived.Connect, derived.Handshake}, {derived.NoStage, derived.Connect},
	} {
		check(derived.StageCondition(wanted...), wanted...)
	}
}

func BenchmarkStages(b *testing.B) {
	query := stageExample{"pg.query:SELECT shop", client, postgres, ""}
	request := stageExample{"GET", client, attrs{"http.request.method": "GET"}, ""}
	for name, third := range map[string]stageExample{"none": query, "a third": {"pg-pool.connect", client, postgres, ""}} {
		otlp, _ := otlpOf(slices.Repeat([]stageExample{request, query, third}, 3000))
		batch := batchOf(b, otlp)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := derived.Stages(context.Background(), batch); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*batch.Rows()), "ns/span")
		})
	}
}
