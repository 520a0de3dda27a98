package index

// TraceRoots tells the roots of the traces of a section, without a look at their services, which are
// most of it.
type TraceRoots struct {
	section *TraceSection
	places  []rootPlace // of every rootPlaceEvery-th trace
}

// rootPlace is where the root of a trace stands, and its texts.
type rootPlace struct{ root, text int }

const rootPlaceEvery = 64

// Roots goes through the roots of all traces. It returns nil for damage.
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

// Read fills two lists of the same length with the service and the name of the roots of traces from
// one on, as places in TraceTable.Strings; -1: every span names a parent.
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
