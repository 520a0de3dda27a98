package traceql

import (
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/clewtrace/clew/storage/storagetest/wiretest"
)

// TestKept checks the wire encoding of fields and values against a file that the previous release wrote, in
// which each is named as in the language. If a number changed, two processes would mean different fields
// by it.
func TestKept(t *testing.T) {
	kept := wiretest.Recorded(t, func(lines map[string][]byte) {
		texts := []string{".a", "span.a", "resource.a", "event.a", "link.a", "instrumentation.a", "parent.a", "parent.span:id",
			"nil", "7", "1.5", `"a"`, "true", "false", "5ms", "unset", "ok", "error", "unspecified", "internal", "server", "client", "producer", "consumer"}
		for _, text := range append(texts, fieldWords...) {
			lines[text] = onWire(t, text)
		}
	})
	numbers := map[Intrinsic]bool{}
	for text, old := range kept {
		if lost := wiretest.Lost(t, old, onWire(t, text)); len(lost) > 0 {
			t.Errorf("%s is sent with another %s", text, lost)
		}
		var f Field
		if cbor.Unmarshal(old, &f) == nil {
			numbers[f.Intrinsic] = true
		}
	}
	if len(numbers) < int(NestedSetParent) { // all but SpanStart, and none
		t.Errorf("%d numbers of fields are in the file", len(numbers))
	}
	// What the language has no word for.
	for what, is := range map[string]bool{"SpanStart": SpanStart == 9, "Array": Array == 8, "ScopeNone": ScopeNone == 0} {
		if !is {
			t.Errorf("%s has another number than in the release before", what)
		}
	}
}

// TestKnown checks that fields of newer versions are detected.
func TestKnown(t *testing.T) {
	for f, want := range map[Field]bool{{Name: "a"}: true, {Intrinsic: SpanStart}: true, {Intrinsic: NestedSetParent}: true, {Intrinsic: 255}: false, {Scope: ScopeInstrumentation}: true, {Scope: 255}: false} {
		if f.Known() != want {
			t.Errorf("%+v: known %t", f, !want)
		}
	}
}

// onWire returns a field or a literal as it is sent.
func onWire(t *testing.T, text string) []byte {
	t.Helper()
	q, err := Parse("{ " + text + " = " + text + " }")
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	var what any
	switch e := q.Pipeline.Stages[0].(*Filter).Expr.(*Binary).L.(type) {
	case *Field:
		what = e
	case *Literal:
		what = e.Value
	default:
		t.Fatalf("%s is a %T", strings.TrimSpace(text), e)
	}
	b, err := cbor.Marshal(what)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
