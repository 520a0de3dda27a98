package tempopb

import (
	"io"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/querier/traceql"
)

// TagNames is a SearchTagsResponse: names without their scope.
type TagNames struct {
	Names []string
	*traceql.Completeness
}

func (t TagNames) write(w *writer) {
	w.strings("tagNames", t.Names)
	writeTagMetrics(w, t.Completeness)
}

// strings writes the list that an answer begins with.
func (w *writer) strings(name string, list []string) {
	w.list(name)
	for _, s := range list {
		w.putString(1, "", s)
		w.endElement()
	}
	w.endList()
}

// ScopedNames are names of one scope.
type ScopedNames struct {
	Scope string
	Names []string
}

// TagNamesV2 is a SearchTagsV2Response: names by scope.
type TagNamesV2 struct {
	Scopes []ScopedNames
	*traceql.Completeness
}

// namesInElement is how many names one scope has at most in protobuf: what is longer
// goes on under the same name, so that a message can end in between.
const namesInElement = 100

func (t TagNamesV2) write(w *writer) {
	w.list("scopes")
	for _, s := range t.Scopes {
		names := s.Names
		for len(names) > 0 {
			n := len(names)
			if w.json == nil {
				n = min(n, namesInElement)
			}
			m := w.open(1, "")
			w.string(1, "name", s.Scope)
			w.list("tags")
			for _, name := range names[:n] {
				w.putString(2, "", name)
			}
			w.endList()
			w.close(m)
			w.endElement()
			names = names[n:]
		}
	}
	w.endList()
	writeTagMetrics(w, t.Completeness)
}

// TagValues is a SearchTagValuesResponse: texts without their type.
type TagValues struct {
	Values []string
	*traceql.Completeness
}

func (t TagValues) write(w *writer) {
	w.strings("tagValues", t.Values)
	writeTagMetrics(w, t.Completeness)
}

// TagValuesV2 is a SearchTagValuesV2Response: values with their type.
type TagValuesV2 struct{ *traceql.TagValuesAnswer }

func (t TagValuesV2) write(w *writer) {
	w.list("tagValues")
	for i := range t.Values {
		m := w.open(1, "")
		w.string(1, "type", typeName(t.Values[i].Type))
		w.string(2, "value", Text(&t.Values[i]))
		w.close(m)
		w.endElement()
	}
	w.endList()
	writeTagMetrics(w, &t.Completeness)
}

// WriteLLM writes the texts of values by their type, as language models ask for them.
func (t TagValuesV2) WriteLLM(out io.Writer) {
	byType := map[string][]string{}
	for i := range t.Values {
		name := typeName(t.Values[i].Type)
		byType[name] = append(byType[name], Text(&t.Values[i]))
	}
	e := jsonenc.New(out)
	e.Object()
	e.Key("tagValues")
	e.Object()
	for _, name := range slices.Sorted(maps.Keys(byType)) {
		e.Key(name)
		e.Array()
		for _, s := range byType[name] {
			e.Str(s)
		}
		e.EndArray()
	}
	e.EndObject()
	e.EndObject()
	e.Close()
}
