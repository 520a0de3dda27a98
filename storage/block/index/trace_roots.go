package index

// TraceRoots reads the roots of the traces in a TraceSection without decoding their services, which make
// up most of the section.
type TraceRoots struct {
	section *TraceSection
	places  []rootPlace // of every rootPlaceEvery-th trace
}

// rootPlace holds the offsets of a trace's root and of the root's service and name.
type rootPlace struct{ root, text int }

const rootPlaceEvery = 64

// Roots indexes the roots of all traces. It returns nil if the section is corrupt.
func (d *TraceSection) Roots(t *TraceTable) *TraceRoots {
	r := &TraceRoots{section: d, places: make([]rootPlace, 0, len(t.IDs)/rootPlaceEvery+1)}
	var at rootPlace
	for i := range t.IDs {
		if i%rootPlaceEvery == 0 {
			r.places = append(r.places, at)
		}
		service, name, has := r.next(&at)
		if at.root < 0 || at.text < 0 || has && max(service, name) >= uint64(len(t.Strings)) {
			return nil
		}
	}
	if at.root != len(d.roots) || at.text != len(d.texts) {
		return nil
	}
	return r
}

func (r *TraceRoots) next(at *rootPlace) (service, name uint64, has bool) {
	var root uint64
	if root, at.root = uvarintAt(r.section.roots, at.root); root == 0 {
		return 0, 0, false
	}
	service, at.text = uvarintAt(r.section.texts, at.text)
	name, at.text = uvarintAt(r.section.texts, at.text)
	return service, name, true
}

// Read fills services and names, which have the same length, with the root service and root name of the
// traces starting at first. The values are indexes into TraceTable.Strings, or -1 if the trace has no root
// span.
func (r *TraceRoots) Read(first int, services, names []int32) {
	if len(services) == 0 {
		return
	}
	at := r.places[first/rootPlaceEvery]
	for range first % rootPlaceEvery {
		r.next(&at)
	}
	for i := range services {
		services[i], names[i] = -1, -1
		if service, name, has := r.next(&at); has {
			services[i], names[i] = int32(service), int32(name)
		}
	}
}
