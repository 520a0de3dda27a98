package block

import "github.com/clewtrace/clew/storage/block/spanjson"

// AppendJSONValue appends an OTLP AnyValue as the JSON columns of a block have it.
func AppendJSONValue(dst, value []byte) []byte { return spanjson.AppendValue(dst, value) }

// AppendValidText appends text with each run of invalid UTF-8 replaced by U+FFFD, as in those columns.
func AppendValidText(dst, text []byte) []byte { return spanjson.AppendValid(dst, text) }

// AppendJSONResource appends an encoded resource as the JSON that SQL engines read.
func AppendJSONResource(dst, resource []byte) []byte { return spanjson.AppendResource(dst, resource) }

// AppendJSONScope is AppendJSONResource for a scope.
func AppendJSONScope(dst, scope []byte) []byte { return spanjson.AppendScope(dst, scope) }

// AppendJSONEvents is AppendJSONResource for the events of a span with a start.
func AppendJSONEvents(dst, span []byte, start uint64) []byte {
	return spanjson.AppendEvents(dst, span, start)
}

// AppendJSONLinks is AppendJSONResource for the links of a span.
func AppendJSONLinks(dst, span []byte) []byte { return spanjson.AppendLinks(dst, span) }
