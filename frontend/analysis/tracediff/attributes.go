package tracediff

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/trace"
)

// Attribute is an attribute whose value differs between the traces.
type Attribute struct {
	// Scope is "span", "resource" or "event" (an exception event). It is empty for name and statusMessage.
	Scope string `json:"scope"`
	Key   string `json:"key"`
	// A and B are the values, or nil if the span lacks the attribute. Long values are truncated.
	A *string `json:"a"`
	B *string `json:"b"`
	// Rows holds the indexes of the rows that have this difference. They all belong to one service, and a
	// cause comes first.
	Rows []int `json:"rows"`
	// Incidental is set for an attribute that differs between any two traces, such as an ID, a timestamp
	// or a pod.
	Incidental bool `json:"incidental,omitempty"`

	class class
	// nearCause is 2 if the difference is on the row of a cause, and 1 if it is in the service of a cause.
	nearCause int
}

// class ranks differences from most to least informative.
type class int

const (
	significant class = iota // a version, a region, an error, a feature flag
	ordinary                 // all others
	instance                 // which pod answered
	identity                 // IDs and times
)

const (
	maxAttributes = 200
	// maxAttributesPerSpan limits the attributes that are compared per span, resource or event.
	maxAttributesPerSpan = 256
)

type field struct{ scope, key string }

// attributes compares the attributes of each row's representative spans.
func (m *merged) attributes(shown []int, rows []Row) (list []Attribute, omitted int) {
	type difference struct {
		field
		service, a, b string
	}
	places, causes := map[difference]int{}, map[string]bool{}
	for i := range rows {
		causes[rows[i].Service] = causes[rows[i].Service] || rows[i].Cause
	}
	list = []Attribute{}
	spansA, spansB := m.decode(0, shown), m.decode(1, shown)
	for row, at := range shown {
		if !m.paths[at].inBoth() {
			continue
		}
		a, b := spansA[at].fields(), spansB[at].fields()
		note := func(f field) {
			va, inA := a[f]
			vb, inB := b[f]
			if inA == inB && va == vb {
				return
			}
			va, vb = truncateAtDifference(va, vb)
			d := difference{f, rows[row].Service, va, vb}
			place, known := places[d]
			if !known {
				place, places[d] = len(list), len(list)
				c := classOf(f.key, va, vb)
				list = append(list, Attribute{Scope: f.scope, Key: cut(f.key), A: present(va, inA), B: present(vb, inB), class: c, Incidental: c >= instance})
			}
			switch attr := &list[place]; {
			case rows[row].Cause && attr.nearCause < 2:
				attr.Rows, attr.nearCause = slices.Insert(attr.Rows, 0, row), 2
			case causes[rows[row].Service]:
				attr.Rows, attr.nearCause = append(attr.Rows, row), max(attr.nearCause, 1)
			default:
				attr.Rows = append(attr.Rows, row)
			}
		}
		for f := range a {
			note(f)
		}
		for f := range b {
			if _, noted := a[f]; !noted {
				note(f)
			}
		}
	}
	slices.SortFunc(list, func(a, b Attribute) int {
		return cmp.Or(cmp.Compare(max(a.class, ordinary), max(b.class, ordinary)), b.nearCause-a.nearCause, cmp.Compare(a.class, b.class),
			a.Rows[0]-b.Rows[0], cmp.Compare(a.Key, b.Key), cmp.Compare(a.Scope, b.Scope))
	})
	return list[:min(len(list), maxAttributes)], max(len(list)-maxAttributes, 0)
}

func present(value string, has bool) *string {
	if !has {
		return nil
	}
	return &value
}

// truncateAtDifference truncates two long values, and keeps the place where they first differ.
func truncateAtDifference(a, b string) (string, string) {
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}
	if same < maxText-40 {
		return cut(a), cut(b)
	}
	skip := len(strings.TrimSuffix(shorten.Bytes(a, same-40), "…"))
	return "…" + cut(a[skip:]), "…" + cut(b[skip:])
}

type decoded struct {
	resource pcommon.Resource
	span     ptrace.Span
}

// decode returns the representative span of each path, keyed by path. It decodes no other spans.
func (m *merged) decode(side int, paths []int) map[int]decoded {
	tr := m.trees[side]
	keep, pathOf := make([]bool, len(tr.t.Spans)), map[int]int{}
	for _, at := range paths {
		if p := &m.paths[at]; p.inBoth() {
			i := int(tr.order[p.calls[side].span])
			keep[i], pathOf[i] = true, at
		}
	}
	out, i := map[int]decoded{}, -1
	for _, rs := range trace.Decode(tr.t.Only(keep)).ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, s := range ss.Spans().All() {
				i += 1 + slices.Index(keep[i+1:], true)
				out[pathOf[i]] = decoded{rs.Resource(), s}
			}
		}
	}
	return out
}

func (d decoded) fields() map[field]string {
	out := map[field]string{{"", "name"}: d.span.Name()}
	add := func(scope string, attributes pcommon.Map) {
		n := 0
		for key, v := range attributes.All() {
			if n++; n > maxAttributesPerSpan {
				return
			}
			if _, has := out[field{scope, key}]; !has {
				out[field{scope, key}] = v.AsString()
			}
		}
	}
	add("resource", d.resource.Attributes())
	add("span", d.span.Attributes())
	if message := d.span.Status().Message(); message != "" {
		out[field{"", "statusMessage"}] = message
	}
	for _, e := range d.span.Events().All() {
		if e.Name() == "exception" {
			add("event", e.Attributes())
			break
		}
	}
	return out
}

var (
	camelHump = regexp.MustCompile(`([a-z0-9])([A-Z])`)
	isoTime   = regexp.MustCompile(`^\d{4}-\d\d-\d\d[T ]\d\d:\d\d`)
	// classes assigns a class by the words in an attribute key. The first match wins.
	classes = []struct {
		class
		words *regexp.Regexp
	}{
		{identity, regexp.MustCompile(`\b(ids?|uu?id|guid|pid|time|timestamp|at|date|port|offset|token|nonce|traceparent|stacktrace)$|\bthread\b`)},
		{significant, regexp.MustCompile(`\b(version|revision|region|zone|cluster|environment|error|exception|status|flag|variant|hit|retry|retries|attempt|resend)\b`)},
		{instance, regexp.MustCompile(`\b(pod|host|hostname|node|instance|container|replicaset|ip)\b|\b(peer|client|local) address$`)},
	}
)

// classOf classifies a difference by the words in its key, and then by the form of its values.
func classOf(key, a, b string) class {
	words := strings.ToLower(strings.NewReplacer(".", " ", "_", " ", "-", " ").Replace(camelHump.ReplaceAllString(cut(key), "$1 $2")))
	for _, c := range classes {
		if c.words.MatchString(words) {
			return c.class
		}
	}
	switch v := cmp.Or(a, b); {
	case isID(v) || isoTime.MatchString(v) || a != b && !strings.Contains(v, "=") && withoutIDs(a) == withoutIDs(b):
		return identity
	case v == "true" || v == "false":
		return significant
	}
	return ordinary
}
