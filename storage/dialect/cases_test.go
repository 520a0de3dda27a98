package dialect

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
)

// A rowCase has spans that a row must match, and similar ones that it must not. Take both from the library's source.
// Each file of rows has its cases in its own test file.
//
// A span is a line of parts, such as
//
//	Server GET /cart | scope: express | language: nodejs | error: timed out | event: exception | http.route=/cart
//
// The first part has the kind and the name. A later part replaces an earlier one, so a case can extend another: "kind:",
// "name:" and "status: Unset" change those, and "http.route=" removes the attribute. Only "event:" and the attributes of
// events, such as "event.exception.type=OSError", add up.
type rowCase struct {
	row     string // the beginning of the Library of one row
	matches []string
	misses  []string // one of them must fail only one of the row's tests
}

var rowCases []rowCase

// cases adds to rowCases. It has a result so that a file can call it in a declaration.
func cases(more ...rowCase) bool {
	rowCases = append(rowCases, more...)
	return true
}

func TestEveryRowHasCases(t *testing.T) {
	tested := map[*Dialect]bool{}
	for _, c := range rowCases {
		d := rowOf(t, c.row)
		tested[d] = true
		t.Run(c.row, func(t *testing.T) { c.check(t, d) })
	}
	for i := range All {
		if !tested[&All[i]] {
			t.Errorf("%q has no rowCase", All[i].Library)
		}
	}
}

// rowOf returns the row whose Library is a text, or else the only one that begins with it.
func rowOf(t *testing.T, library string) *Dialect {
	var found []*Dialect
	for i := range All {
		if All[i].Library == library {
			return &All[i]
		}
		if strings.HasPrefix(All[i].Library, library) {
			found = append(found, &All[i])
		}
	}
	if len(found) != 1 {
		t.Fatalf("%d rows begin with %q", len(found), library)
	}
	return found[0]
}

func (c rowCase) check(t *testing.T, d *Dialect) {
	if len(c.matches) == 0 {
		t.Error("no span must match")
	}
	for _, line := range c.matches {
		sent := spanOfLine(t, line)
		if failed := failedTests(d, sent); len(failed) > 0 {
			t.Errorf("%s\nfails %+v", line, failed)
		} else if !changes(d, sent) {
			t.Errorf("%s\nmatches, but the table gives it none of the row's meanings", line)
		}
	}
	hasNearMiss := false
	for _, line := range c.misses {
		failed := failedTests(d, spanOfLine(t, line))
		if len(failed) == 0 {
			t.Errorf("%s\nmust not match", line)
		}
		hasNearMiss = hasNearMiss || len(failed) == 1
	}
	if !hasNearMiss {
		t.Error("no span that must not match fails exactly one of the row's tests")
	}
}

func failedTests(d *Dialect, sent Getter) []Test {
	return slices.DeleteFunc(slices.Clone(d.When), func(test Test) bool { return test.holdsFor(sent) })
}

// changes reports whether the whole table gives a span one of a row's meanings, which an earlier row can prevent.
func changes(d *Dialect, sent Getter) bool {
	meant := Current().Span(sent)
	return slices.ContainsFunc(d.Means, func(m Meaning) bool {
		want := m.valueOf(sent(m.Field), sent)
		return want.Type != storage.None && reflect.DeepEqual(meant(m.Field), want)
	})
}

// spanOfLine reads a span in the form that rowCase describes.
func spanOfLine(t *testing.T, line string) Getter {
	t.Helper()
	parts := strings.Split(line, " | ")
	kindName, name, _ := strings.Cut(parts[0], " ")
	fields := map[storage.Field]storage.Value{statusField: noError.Value}
	add := func(f storage.Field, value string) {
		fields[f] = storage.Value{Type: storage.List, List: append(fields[f].List, text(value))}
	}
	for _, part := range slices.Concat([]string{"kind: " + kindName, "name: " + name}, parts[1:]) {
		label, rest, _ := strings.Cut(part, ":")
		rest = strings.TrimSpace(rest)
		switch label {
		case "kind":
			fields[kindField] = numberNamed(t, rest, ptrace.SpanKindConsumer)
		case "status":
			fields[statusField] = numberNamed(t, rest, ptrace.StatusCodeError)
		case "error":
			fields[statusField], fields[message().Field] = asError.Value, text(rest)
		case "name":
			fields[named().Field] = text(rest)
		case "scope":
			fields[scope().Field] = text(rest)
		case "parent":
			fields[hasParent.Field] = text(rest)
		case "language":
			fields[language("").Field] = text(rest)
		case "event":
			add(event("").Field, rest)
		default:
			key, value, isAttribute := strings.Cut(part, "=")
			eventKey, isOfEvent := strings.CutPrefix(key, "event.")
			switch {
			case !isAttribute:
				t.Fatalf("%q is no part of a span", part)
			case isOfEvent:
				add(storage.Field{Of: storage.OfEvent, Key: eventKey}, value)
			case value == "":
				delete(fields, spanField(key))
			default:
				fields[spanField(key)] = text(value)
			}
		}
	}
	return func(f storage.Field) storage.Value { return fields[f] }
}

// numberNamed returns the kind or the status, up to the last one, that has a name.
func numberNamed[T interface {
	~int32
	String() string
}](t *testing.T, name string, last T) storage.Value {
	t.Helper()
	for n := range last + 1 {
		if n.String() == name {
			return integer(int(n))
		}
	}
	t.Fatalf("%q is no %T", name, last)
	return storage.Value{}
}
