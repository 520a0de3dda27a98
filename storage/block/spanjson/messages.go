package spanjson

import (
	"encoding/hex"
	"slices"
	"strconv"
)

// AppendResource appends a resource. raw is the wire form of ResourceSpans without spans.
func AppendResource(dst, raw []byte) []byte {
	var outer firstFields
	outer.read(raw)
	dst = appendAttributes(append(dst, '{'), joined(raw), 1)
	return append(appendText(dst, `"schema_url":`, outer[3].Data), '}')
}

// AppendScope appends an instrumentation scope. raw is the wire form of ScopeSpans without spans.
func AppendScope(dst, raw []byte) []byte {
	var outer, f firstFields
	scope := joined(raw)
	outer.read(raw)
	f.read(scope)
	dst = appendText(appendText(append(dst, '{'), `"name":`, f[1].Data), `"version":`, f[2].Data)
	return append(appendText(appendAttributes(dst, scope, 3), `"schema_url":`, outer[3].Data), '}')
}

// joined returns the message in field 1 of b. Protobuf allows it to be sent in several parts.
func joined(b []byte) []byte { return slices.Concat(slices.Collect(messages(b, 1))...) }

// AppendEvents appends a value of the column events. start is when the span starts.
func AppendEvents(dst, raw []byte, start uint64) []byte {
	dst = append(dst, '[')
	for event := range messages(raw, 11) {
		var f firstFields
		f.read(event)
		dst = strconv.AppendInt(append(separate(dst), `{"offset_ns":`...), int64(f[1].Val-start), 10)
		dst = append(appendAttributes(appendText(dst, `"name":`, f[2].Data), event, 3), '}')
	}
	return append(dst, ']')
}

// AppendLinks appends a value of the column links.
func AppendLinks(dst, raw []byte) []byte {
	dst = append(dst, '[')
	for link := range messages(raw, 13) {
		var f firstFields
		f.read(link)
		dst = appendID(appendID(append(separate(dst), '{'), `"trace_id":`, f[1].Data), `"span_id":`, f[2].Data)
		dst = append(appendAttributes(appendText(dst, `"trace_state":`, f[3].Data), link, 4), '}')
	}
	return append(dst, ']')
}

// appendText appends a member whose value is a string, unless that is empty.
func appendText(dst []byte, name string, text []byte) []byte {
	if len(text) == 0 {
		return dst
	}
	return appendString(append(separate(dst), name...), text)
}

// appendID is like appendText for an ID.
func appendID(dst []byte, name string, id []byte) []byte {
	if len(id) == 0 {
		return dst
	}
	return append(hex.AppendEncode(append(append(separate(dst), name...), '"'), id), '"')
}

// appendAttributes appends field num of a message as the member "attributes", unless it is empty.
func appendAttributes(dst, message []byte, num uint32) []byte {
	var keys keySet
	out := keys.appendPairs(append(separate(dst), `"attributes":{`...), message, num, 0)
	if keys.n == 0 {
		return out[:len(dst)]
	}
	return append(out, '}')
}
