package jaegerapi

import (
	"bytes"
	"encoding/json"
	"net/http/httptest"
	"slices"
	"testing"
)

// TestPrettyInPieces checks that the output matches json.Indent wherever the input is split.
func TestPrettyInPieces(t *testing.T) {
	text := []byte(`{"a":[],"b":{},"c":[[1,2],{"d":"\\","e":"\"{[,:"},[{}]],"":null}`)
	var want bytes.Buffer
	if err := json.Indent(&want, text, "", "    "); err != nil {
		t.Fatal(err)
	}
	for size := 1; size <= len(text); size++ {
		got := httptest.NewRecorder()
		w := pretty(got, true)
		for piece := range slices.Chunk(text, size) {
			w.Write(piece)
		}
		if got.Body.String() != want.String() {
			t.Fatalf("in pieces of %d:\n%s", size, got.Body)
		}
	}
}
