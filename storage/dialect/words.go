package dialect

import (
	"strconv"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
)

// The rows of the table are written with these functions.

// The attributes of the conventions that several rows name.
const (
	httpCode   = "http.response.status_code"
	httpMethod = "http.request.method"
	httpRoute  = "http.route"
	grpcCode   = "rpc.grpc.status_code"
	rpcCode    = "rpc.response.status_code"
	errorType  = "error.type"
)

var (
	kindField   = storage.Field{Of: storage.OfKind}
	statusField = storage.Field{Of: storage.OfStatus}

	isInternal = kind(ptrace.SpanKindUnspecified, ptrace.SpanKindInternal)
	isServer   = kind(ptrace.SpanKindServer)
	isClient   = kind(ptrace.SpanKindClient)
	isError    = Test{Field: statusField, Values: []string{strconv.Itoa(storage.StatusError)}}

	asServer   = []Meaning{{Field: kindField, Value: integer(int(ptrace.SpanKindServer))}, is(Serves)}
	asProducer = []Meaning{{Field: kindField, Value: integer(int(ptrace.SpanKindProducer))}, is(Produces)}
	asConsumer = []Meaning{{Field: kindField, Value: integer(int(ptrace.SpanKindConsumer))}, is(Consumes)}
	asError    = Meaning{Field: statusField, Value: integer(storage.StatusError)}
	noError    = Meaning{Field: statusField, Value: integer(int(ptrace.StatusCodeUnset))}
)

// httpKeys are the attributes of one generation of the conventions for HTTP.
type httpKeys struct{ method, code, scheme, path string }

// inBothConventions returns a row for the stable conventions for HTTP, and one for the earlier ones.
func inBothConventions(row func(httpKeys) Dialect) []Dialect {
	stable := row(httpKeys{httpMethod, httpCode, "url.scheme", "url.path"})
	earlier := row(httpKeys{"http.method", "http.status_code", "http.scheme", "http.target"})
	earlier.Library += ", by the earlier conventions"
	return []Dialect{stable, earlier}
}

func spanField(key string) storage.Field { return storage.Field{Of: storage.OfSpan, Key: key} }

func text(s string) storage.Value { return storage.Value{Type: storage.Text, Text: s} }

func integer(n int) storage.Value { return storage.Value{Type: storage.Int, Num: uint64(n)} }

func kind(kinds ...ptrace.SpanKind) Test {
	t := Test{Field: kindField}
	for _, k := range kinds {
		t.Values = append(t.Values, strconv.Itoa(int(k)))
	}
	return t
}

func has(key string, values ...string) Test { return Test{Field: spanField(key), Values: values} }

func named(names ...string) Test {
	return Test{Field: storage.Field{Of: storage.OfName}, Values: names}
}

func scope(names ...string) Test {
	return Test{Field: storage.Field{Of: storage.OfScopeName}, Values: names}
}

func message(texts ...string) Test {
	return Test{Field: storage.Field{Of: storage.OfStatusMessage}, Values: texts}
}

func event(names ...string) Test {
	return Test{Field: storage.Field{Of: storage.OfEventName}, Values: names}
}

// thrown tests the types of a span's exceptions, and thrownWith their messages.
func thrown(types ...string) Test {
	return Test{Field: storage.Field{Of: storage.OfEvent, Key: "exception.type"}, Values: types}
}

func thrownWith(messages ...string) Test {
	return Test{Field: storage.Field{Of: storage.OfEvent, Key: "exception.message"}, Values: messages}
}

func language(name string) Test {
	return Test{Field: storage.Field{Of: storage.OfResource, Key: "telemetry.sdk.language"}, Values: []string{name}}
}

func not(t Test) Test {
	t.Not = true
	return t
}

// reads says that an attribute of the conventions is in another one.
func reads(key, from string) Meaning { return Meaning{Field: spanField(key), Key: from} }

func sets(key, value string) Meaning { return Meaning{Field: spanField(key), Value: text(value)} }

func is(trait storage.Field) Meaning {
	return Meaning{Field: trait, Value: storage.Value{Type: storage.Bool, Num: 1}}
}

func stage(name string) Meaning { return Meaning{Field: Stage, Value: text(name)} }
