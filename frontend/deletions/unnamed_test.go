package deletions

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// TestUnknownServiceIsDeletedAsPagesShowIt evaluates the query that a request stores, by brute force.
func TestUnknownServiceIsDeletedAsPagesShowIt(t *testing.T) {
	const missing, empty, number, literal, shop, emptyInSpan, numberInSpan = 1, 2, 3, 4, 5, 6, 7 // the traces, by their service.name
	b := spans.New()
	for n, resource := range map[uint64]spans.Attributes{
		missing: nil, empty: {"service.name": ""}, number: {"service.name": 7}, literal: {"service.name": "unknown-service"}, shop: {"service.name": "shop"},
	} {
		b.Add(spans.Span{Trace: spans.TraceID(n), ID: spans.ID(1), Name: "get", Start: time.Unix(1700000000, 0), Resource: resource})
	}
	// These are spans of the shop, whatever their own attribute says.
	for n, own := range map[uint64]any{emptyInSpan: "", numberInSpan: 7} {
		b.Add(spans.Span{Trace: spans.TraceID(n), ID: spans.ID(1), Name: "get", Start: time.Unix(1700000000, 0), Service: "shop", Attributes: spans.Attributes{"service.name": own}})
	}
	data, err := traceqltest.Read(b.OTLP())
	if err != nil {
		t.Fatal(err)
	}
	unknown, ofShop := []byte{missing, empty, number, literal}, []byte{shop, emptyInSpan, numberInSpan}
	for text, want := range map[string][]byte{
		`{ resource.service.name = "unknown-service" }`:                        unknown,
		`{ "unknown-service" = .service.name }`:                                unknown,
		`{ name = "get" } && { resource.service.name = "unknown-service" }`:    unknown,
		`{ name = "get" } | { resource.service.name = "unknown-service" }`:     unknown,
		`{ name = "put" && resource.service.name = "unknown-service" }`:        nil,
		`{ resource.service.name = "unknown-service" && name = "put" }`:        nil,
		`{ !(resource.service.name = "unknown-service") }`:                     ofShop,
		`{ resource.service.name = "shop" }`:                                   ofShop,
		`{ span.service.name = "unknown-service" }`:                            nil,
		`{ parent.resource.service.name = "unknown-service" && name = "get" }`: nil,
	} {
		body, err := json.Marshal(map[string]string{"query": text})
		if err != nil {
			t.Fatal(err)
		}
		_, record := newLab(t).submit(string(body))
		query, err := traceql.Parse(record.Query)
		if err != nil {
			t.Fatalf("%s is stored as %s: %v", text, record.Query, err)
		}
		var got []byte
		for _, match := range data.Search(&traceql.SearchRequest{Query: query, Limit: 10}).Traces {
			got = append(got, match.ID[15])
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s, stored as %s, deletes the traces %v, want %v", text, record.Query, got, want)
		}
	}
}
