package tempoapi

import "github.com/clewtrace/clew/storage/trace"

// entityRefs writes the entity references of a resource. It decodes them from trace.Resource.Raw, because
// pdata does not expose them.
func (e encoder) entityRefs(resourceSpans []byte) {
	var refs [][]byte
	for _, resource := range occurrences(resourceSpans, 1) {
		refs = append(refs, occurrences(resource, 3)...)
	}
	e.list("entityRefs", refs, func(ref []byte) {
		e.Object()
		for i, key := range []string{"schemaUrl", "type"} {
			if all := occurrences(ref, uint32(1+i)); len(all) > 0 {
				e.text(key, string(all[len(all)-1]))
			}
		}
		for i, key := range []string{"idKeys", "descriptionKeys"} {
			e.list(key, occurrences(ref, uint32(3+i)), func(text []byte) { e.Str(string(text)) })
		}
		e.EndObject()
	})
}

// list writes a repeated field, unless it is empty.
func (e encoder) list(key string, elements [][]byte, write func([]byte)) {
	if len(elements) == 0 {
		return
	}
	e.Key(key)
	e.Array()
	for _, element := range elements {
		write(element)
	}
	e.EndArray()
}

// occurrences returns every value of a length-delimited field of a protobuf message.
func occurrences(message []byte, num uint32) (out [][]byte) {
	trace.EachOccurrence(message, num, func(data []byte) { out = append(out, data) })
	return out
}
