package tempo

import (
	"fmt"

	"github.com/apache/arrow-go/v18/parquet"
)

// The paths of the groups in a row.
const (
	resourcePath = "rs.Resource"
	scopePath    = "rs.ss.Scope"
	spansPath    = "rs.ss.Spans"
	eventsPath   = spansPath + ".Events"
	linksPath    = spansPath + ".Links"
)

// maxTraceBytes limits one trace as OTLP. Tempo's default limit is 5 MB.
const maxTraceBytes = 512 << 20

// resourceColumns are the resource attributes that have a fixed column in vParquet4.
var resourceColumns = [][2]string{
	{"Cluster", "cluster"}, {"Namespace", "namespace"}, {"Pod", "pod"}, {"Container", "container"},
	{"K8sClusterName", "k8s.cluster.name"}, {"K8sNamespaceName", "k8s.namespace.name"},
	{"K8sPodName", "k8s.pod.name"}, {"K8sContainerName", "k8s.container.name"},
}

// traces turns the rows of a row group into OTLP. The numbers in its methods are the fields of OTLP's messages.
type traces struct {
	id                               *textColumn
	resources, scopes                *list
	service, scopeName, scopeVersion *textColumn
	resource, scope                  *attributes
	spans                            *spans
}

func newTraces(g *rowGroup, dedicated []dedicatedColumn) *traces {
	t := &traces{id: open[parquet.ByteArray](g, "TraceID"), service: open[parquet.ByteArray](g, resourcePath+".ServiceName"),
		scopeName: open[parquet.ByteArray](g, scopePath+".Name"), scopeVersion: open[parquet.ByteArray](g, scopePath+".Version"),
		resource: newAttributes(g, resourcePath, 1), spans: newSpans(g, dedicated)}
	for _, c := range resourceColumns {
		t.resource.addKeyed(g, resourcePath+"."+c[0], c[1], stringsOf)
	}
	t.resource.addDedicated(g, resourcePath, "resource", dedicated)
	if g.has(scopePath + ".Attrs.Key") { // the first blocks of vParquet4 lack them
		t.scope = newAttributes(g, scopePath, 3)
	}
	t.resources, t.scopes = g.list("rs", &t.service.cursor), g.list("rs.ss", &t.scopeName.cursor)
	return t
}

// next appends the ResourceSpans of the next trace.
func (t *traces) next(w *wire) {
	id := t.id.value()
	for more := t.resources.begin(); more; more = t.resources.more() {
		resourceSpans := w.open(1)
		t.writeResource(w)
		for more := t.scopes.begin(); more; more = t.scopes.more() {
			scopeSpans := w.open(2)
			t.writeScope(w)
			for more := t.spans.begin(); more; more = t.spans.more() {
				if t.spans.write(w, id); len(w.b) > maxTraceBytes {
					panic(fmt.Errorf("trace %x is larger than %d MiB", []byte(id), maxTraceBytes>>20))
				}
			}
			w.close(scopeSpans)
		}
		w.close(resourceSpans)
	}
}

func (t *traces) writeResource(w *wire) {
	resource := w.open(1)
	if name := t.service.value(); len(name) > 0 {
		pair := w.open(1)
		w.text(keyField, []byte("service.name"))
		value := w.open(valueField)
		w.bytes(stringValue, name)
		w.close(value)
		w.close(pair)
	}
	t.resource.write(w)
	w.close(resource)
}

func (t *traces) writeScope(w *wire) {
	scope := w.open(1)
	w.text(1, t.scopeName.value())
	w.text(2, t.scopeVersion.value())
	if t.scope != nil {
		t.scope.write(w)
	}
	w.close(scope)
}

type spans struct {
	*list
	id, parent, name, traceState, statusMessage *textColumn
	kind, start, duration, statusCode           *column[int64]
	droppedEvents, droppedLinks                 *column[int32]
	attributes                                  *attributes

	events          *list
	eventOffset     *column[int64] // from the start of the span
	eventName       *textColumn
	eventAttributes *attributes

	links                               *list
	linkTrace, linkSpan, linkTraceState *textColumn
	linkAttributes                      *attributes
}

func newSpans(g *rowGroup, dedicated []dedicatedColumn) *spans {
	text := func(path string) *textColumn { return open[parquet.ByteArray](g, spansPath+path) }
	long := func(path string) *column[int64] { return open[int64](g, spansPath+path) }
	s := &spans{id: text(".SpanID"), parent: text(".ParentSpanID"), name: text(".Name"), traceState: text(".TraceState"), statusMessage: text(".StatusMessage"),
		kind: long(".Kind"), start: long(".StartTimeUnixNano"), duration: long(".DurationNano"), statusCode: long(".StatusCode"),
		droppedEvents: open[int32](g, spansPath+".DroppedEventsCount"), droppedLinks: open[int32](g, spansPath+".DroppedLinksCount"),
		attributes:  newAttributes(g, spansPath, 9),
		eventOffset: long(".Events.TimeSinceStartNano"), eventName: text(".Events.Name"), eventAttributes: newAttributes(g, eventsPath, 3),
		linkTrace: text(".Links.TraceID"), linkSpan: text(".Links.SpanID"), linkTraceState: text(".Links.TraceState"), linkAttributes: newAttributes(g, linksPath, 4)}
	s.attributes.addKeyed(g, spansPath+".HttpMethod", "http.method", stringsOf)
	s.attributes.addKeyed(g, spansPath+".HttpUrl", "http.url", stringsOf)
	s.attributes.addKeyed(g, spansPath+".HttpStatusCode", "http.status_code", intsOf)
	s.attributes.addDedicated(g, spansPath, "span", dedicated)
	s.eventAttributes.addDedicated(g, eventsPath, "event", dedicated)
	s.list, s.events, s.links = g.list(spansPath, &s.id.cursor), g.list(eventsPath, &s.eventName.cursor), g.list(linksPath, &s.linkSpan.cursor)
	return s
}

func (s *spans) write(w *wire, traceID []byte) {
	span, start := w.open(2), uint64(s.start.value())
	w.text(1, traceID)
	w.text(2, s.id.value())
	w.text(3, s.traceState.value())
	w.text(4, s.parent.value())
	w.text(5, s.name.value())
	w.number(6, s.kind.value())
	w.fixed64(7, start)
	w.fixed64(8, start+uint64(s.duration.value()))
	s.attributes.write(w)
	for more := s.events.begin(); more; more = s.events.more() {
		event := w.open(11)
		w.fixed64(1, start+uint64(s.eventOffset.value())) // wraps around for an event before the span
		w.text(2, s.eventName.value())
		s.eventAttributes.write(w)
		w.close(event)
	}
	w.number(12, int64(uint32(s.droppedEvents.value())))
	for more := s.links.begin(); more; more = s.links.more() {
		link := w.open(13)
		w.text(1, s.linkTrace.value())
		w.text(2, s.linkSpan.value())
		w.text(3, s.linkTraceState.value())
		s.linkAttributes.write(w)
		w.close(link)
	}
	w.number(14, int64(uint32(s.droppedLinks.value())))
	status := w.open(15)
	w.text(2, s.statusMessage.value())
	w.number(3, s.statusCode.value())
	w.close(status)
	w.close(span)
}
