package querygrpc

import (
	"errors"
	"testing"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
)

// received returns the error that a frontend gets for a failure.
func received(t *testing.T, sent failure) error {
	t.Helper()
	data, err := wire.Encoding.Marshal(sent)
	if err != nil {
		t.Fatal(err)
	}
	var f failure
	if err := wire.Decoding.Unmarshal(data, &f); err != nil {
		t.Fatal(err)
	}
	return f.error()
}

func TestMemoryErrorKeepsItsTypeInAnyWords(t *testing.T) {
	refused := &traceql.RequestError{Field: "q", Reason: "other words"}
	err := received(t, failureOf(&traceql.MemoryError{RequestError: refused}))
	if !traceql.IsMemoryError(err) || err.Error() != refused.Error() {
		t.Errorf("a memory error arrives as %#v", err)
	}
	if traceql.IsMemoryError(received(t, failureOf(refused))) {
		t.Error("another refusal arrives as a memory error")
	}
}

// Release 0.4.0 neither sends nor reads the flag, so its words must work in both directions during an upgrade.
func TestMemoryErrorWithoutItsFlag(t *testing.T) {
	f := failureOf(traceql.NewMemory(1).Take(make([]traceql.Spanset, 1)))
	f.Memory = false
	if !traceql.IsMemoryError(received(t, f)) {
		t.Errorf("%q does not begin with the words of release 0.4.0", f.Reason)
	}
}

func TestFieldThatAnOlderQuerierDoesNotKnow(t *testing.T) {
	for text, want := range map[string]string{
		`query from a frontend: column 3: unknown field "span:weight": did you mean "span:id"?`: "span:weight",
		`query from a frontend: column 3: unknown field "span:environment": attributes begin`:   "span:environment",
		`read block 1: access denied`: "",
	} {
		err := received(t, failure{Text: text})
		unknown := &call.UnknownFieldError{}
		if errors.As(err, &unknown) != (want != "") || unknown.Name != want || err.Error() != text {
			t.Errorf("%s arrives as %#v", text, err)
		}
	}
}
