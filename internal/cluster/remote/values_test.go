package remote

import (
	"math"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/storage"
)

// TestNumbersOnTheWire pins the numbers of fields and value types, which processes of other versions
// depend on.
func TestNumbersOnTheWire(t *testing.T) {
	fields := []storage.FieldOf{
		storage.OfStart, storage.OfDuration, storage.OfName, storage.OfService, storage.OfKind, storage.OfStatus, storage.OfStatusMessage,
		storage.OfSpanID, storage.OfParentID, storage.OfScopeName, storage.OfScopeVersion, storage.OfSpan, storage.OfResource, storage.OfScope,
		storage.OfEvent, storage.OfEventName, storage.OfEventTime, storage.OfLink, storage.OfLinkTrace, storage.OfLinkSpan, storage.OfWeight,
		storage.OfFlags,
	}
	for i, f := range fields {
		if int(f) != i {
			t.Errorf("field %d has number %d now", i, f)
		}
	}
	types := []storage.ValueType{storage.None, storage.Text, storage.Bool, storage.Int, storage.Double, storage.Bytes, storage.List, storage.Map}
	for i, typ := range types {
		if int(typ) != i {
			t.Errorf("type %d has number %d now", i, typ)
		}
	}
}

// TestAllTravels is a reminder that a new struct field must also be added to the messages, and to their
// encoders and decoders.
func TestAllTravels(t *testing.T) {
	for typ, fields := range map[reflect.Type]int{
		reflect.TypeFor[storage.Query](): 8, reflect.TypeFor[storage.Tag](): 2, reflect.TypeFor[storage.Match](): 4, reflect.TypeFor[storage.Location](): 5,
		reflect.TypeFor[storage.Bounds](): 6, reflect.TypeFor[storage.Summary](): 10, reflect.TypeFor[storage.ServiceCount](): 3, reflect.TypeFor[storage.Outline](): 4,
		reflect.TypeFor[storage.Times](): 4, reflect.TypeFor[storage.TraceRows](): 8, // Source does not: what it is good for is done without
		reflect.TypeFor[storage.Tree](): 2, reflect.TypeFor[storage.Value](): 4,
	} {
		if typ.NumField() != fields {
			t.Errorf("%s has %d fields, and %d travel", typ, typ.NumField(), fields)
		}
	}
}

func TestPackNumbers(t *testing.T) {
	for _, distinct := range []int{0, 1, 255, 256, 65535, 65536, 1 << 20} {
		numbers := []int32{-1, int32(distinct) - 1, int32(distinct) / 2, -1}
		got, err := unpackNumbers(packNumbers(numbers, distinct), len(numbers), distinct)
		if distinct == 0 {
			numbers[2] = 0
			if err == nil {
				t.Error("a value of none")
			}
			continue
		}
		if err != nil || !slices.Equal(got, numbers) {
			t.Errorf("%d values: %v became %v, %v", distinct, numbers, got, err)
		}
	}
}

func FuzzValues(f *testing.F) {
	seed := []storage.Value{
		{}, {Type: storage.Text, Text: "a"}, {Type: storage.Int, Num: math.MaxUint64}, {Type: storage.Map},
		{Type: storage.Map, List: []storage.Value{{Type: storage.Text, Text: "b"}}},
		{Type: storage.List, List: []storage.Value{{Type: storage.Bool, Num: 1}, {Type: storage.List}}},
	}
	var b []byte
	for i := range seed {
		b = appendValue(b, &seed[i], true)
	}
	f.Add(b, len(seed))
	f.Fuzz(func(t *testing.T, b []byte, n int) {
		values, err := parseValues(b, n)
		if err != nil {
			return
		}
		var again []byte
		for i := range values {
			again = appendValue(again, &values[i], true)
		}
		if got, err := parseValues(again, len(values)); err != nil || !reflect.DeepEqual(got, values) {
			t.Fatalf("%+v became %+v, %v", values, got, err)
		}
	})
}

// FuzzAnswers decodes arbitrary responses. Whatever is accepted must be usable without further bounds
// checks.
func FuzzAnswers(f *testing.F) {
	add := func(m proto.Message, rows int) {
		b, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b, rows)
	}
	add(&remotepb.TracesResponse{Ids: make([]byte, 32), First: put32([]uint32{0, 1, 3}), Starts: make([]byte, 16), Ends: make([]byte, 16)}, 3)
	add(&remotepb.TreeResponse{Parents: put32([]uint32{0, 1}), Subtrees: put32([]uint32{2, 1})}, 2)
	add(&remotepb.Column{Form: &remotepb.Column_Coded{Coded: &remotepb.Coded{Numbers: []byte{0, 1}, Distinct: 1, Values: []byte{0}}}, Rows: 2}, 2)
	add(&remotepb.Column{Form: &remotepb.Column_Ids{Ids: make([]byte, 16)}, Rows: 2}, 2)
	f.Fuzz(func(t *testing.T, b []byte, rows int) {
		if rows < 0 || rows > 1<<16 {
			return
		}
		var traces remotepb.TracesResponse
		if proto.Unmarshal(b, &traces) == nil {
			if got, err := toTraces(&traces, rows); err == nil {
				for i := range got.IDs {
					_ = make([]struct{}, rows)[got.First[i]:got.First[i+1]]
				}
			}
		}
		var tree remotepb.TreeResponse
		if proto.Unmarshal(b, &tree) == nil {
			if got, err := toTree(&tree, rows); err == nil {
				for row := range rows {
					_ = make([]struct{}, rows)[row-int(got.Parent[row]) : row+int(got.Subtree[row])]
				}
			}
		}
		var column remotepb.Column
		if proto.Unmarshal(b, &column) == nil {
			if c, _, err := toColumn(&column, columnChunk{}, rows); err == nil && c != nil {
				numbers := make([]int32, rows)
				c.Numbers(numbers)
				for row, n := range numbers {
					if int(n) != c.Number(row) {
						t.Fatalf("row %d has value %d, or %d", row, n, c.Number(row))
					}
					if n >= 0 {
						c.Value(int(n))
					}
				}
			}
		}
		var sums remotepb.SummariesResponse
		if proto.Unmarshal(b, &sums) == nil {
			for _, s := range sums.Summaries {
				_, _ = toSummary(s)
			}
		}
	})
}
