package block

import "github.com/clewtrace/clew/storage/block/spanjson"

// AppendJSONValue appends an OTLP AnyValue as the JSON columns of a block have it.
func AppendJSONValue(dst, value []byte) []byte { return spanjson.AppendValue(dst, value) }

// AppendValidText appends text with each run of invalid UTF-8 replaced by U+FFFD, as in those columns.
func AppendValidText(dst, text []byte) []byte { return spanjson.AppendValid(dst, text) }
