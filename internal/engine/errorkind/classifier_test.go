package errorkind

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestClassifierChangesNoKind compares the Classifier with parsing each error. Messages differ in IDs and in
// status codes, and stack traces repeat them for the wrapper and for the cause.
func TestClassifierChangesNoKind(t *testing.T) {
	rng, w := rand.New(rand.NewPCG(testseed.New(t), 0)), new(Classifier).Worker()
	pick := func(of ...string) string { return of[rng.IntN(len(of))] }
	stacks := []string{"", "E: why 17", "E: status code: why 17\n\tat a.B.f(B.java:1)\nWrapped by: W: x", "W: why 17\n\tat a.B.f(B.java:1)\nCaused by: E: why 17\n"}
	for _, stack := range wrapped {
		stacks = append(stacks, stack)
	}
	for range 4000 {
		message := pick("", "why ", "status ", "x\nCaused by: E: ", strings.Repeat("long: ", 50)) + pick("17", "200", "300", "404", "503") + pick("", " rows", " Not Found")
		s := &Span{Service: pick("a", "b"), StatusMessage: message}
		s.Code[rng.IntN(len(s.Code))] = pick("", "", "f")
		s.ErrorType = []traceql.Value{{}, {Type: traceql.Int, N: 5}, {Type: traceql.String, S: "5"}}[rng.IntN(3)]
		e := &Exception{Type: pick("E", "F"), Message: message, source: source(rng.IntN(len(fieldsOf)))}
		e.Stack = strings.NewReplacer("why 17", message, "failed", message).Replace(pick(stacks...))
		if got, want := w.OfException(s, e), OfException(s, e); got.Kind != want || got.ID != want.ID() {
			t.Fatalf("%+v: %+v, want %+v", e, got.Kind, want)
		}
		if got, want := w.OfFailure(s), OfFailure(s); got.Kind != want {
			t.Fatalf("%+v: %+v, want %+v", s, got.Kind, want)
		}
	}
}

// TestClassifierParsesOnce checks that IDs in messages cost no memory, and that other differences cost a bounded
// amount.
func TestClassifierParsesOnce(t *testing.T) {
	var c Classifier
	w, frames := c.Worker(), strings.Repeat("\n\tat a.B.f(B.java:1)", 200)
	for i := range 100 {
		message := fmt.Sprint("no item ", 1000+i)
		w.OfException(new(Span), &Exception{Type: "E", Message: message, Stack: "E: " + message + frames})
	}
	if len(c.byText) != 1 {
		t.Errorf("%d entries for one error with 100 IDs", len(c.byText))
	}
	const distinct = 2 * maxClassifierBytes / (64 << 10)
	for i := range distinct {
		w.OfException(new(Span), &Exception{Type: "E", Stack: fmt.Sprint(i, strings.Repeat(" ", 64<<10))})
	}
	if len(c.byText) > distinct/2 {
		t.Errorf("%d entries of 64 KiB", len(c.byText))
	}
}
