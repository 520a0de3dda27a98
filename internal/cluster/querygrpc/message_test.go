package querygrpc

import (
	"testing"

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
