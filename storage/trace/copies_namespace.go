package trace

import (
	"bytes"
	"slices"
)

// A restricted user sees a span in full if its namespace is a text, and one of theirs. That must hold for a merged span
// only if it holds for each copy, or they could read a hidden span by sending a copy of it. So copies that disagree give a
// list, even of one name. Searches still find its names.

// mixedNamespaces returns the attribute with that list, as a field of a Resource. It is nil if the resources of some
// copies agree, or if none of them names a namespace.
func mixedNamespaces(resources [][]byte) []byte {
	const arrayField = 5
	var names []string
	add := func(value []byte) {
		if name := textOf(value); len(name) > 0 {
			names = append(names, string(name))
		}
	}
	first, agree := namespaceOf(resources[0]), true
	for _, r := range resources {
		value := namespaceOf(r)
		agree = agree && bytes.Equal(value, first)
		add(value)
		EachOccurrence(value, arrayField, func(array []byte) { EachOccurrence(array, 1, add) })
	}
	if agree || len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	var array []byte
	for _, name := range slices.Compact(names) {
		array = appendMessageField(array, 1, appendMessageField(nil, 1, []byte(name)))
	}
	key := appendMessageField(nil, 1, []byte(namespaceKey))
	return appendMessageField(nil, 1, appendMessageField(key, 2, appendMessageField(nil, arrayField, array)))
}

// namespaceOf returns the AnyValue of a resource's namespace, or nil. A text has only one encoding.
func namespaceOf(resourceSpans []byte) (value []byte) {
	EachAttribute(resourceSpans, 1, 1, func(key, v []byte) bool {
		if string(key) != namespaceKey {
			return true
		}
		value = v
		return false
	})
	if text := textOf(value); len(text) > 0 {
		return appendMessageField(nil, 1, text)
	}
	return value
}
