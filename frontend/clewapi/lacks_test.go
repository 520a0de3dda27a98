package clewapi

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/frontend/incidents/findings"
)

func TestAnswersListWhatTheyLack(t *testing.T) {
	partial := ft.Partial().Completeness
	partial.Estimated = true
	a := &answer{}
	a.addTruncation("the list is a sample")
	a.addCompleteness(&partial)
	a.finish(map[string][]string{})
	body, err := json.Marshal(a)
	if err != nil {
		t.Fatal(err)
	}
	var got struct {
		Incomplete string
		Lacks      findings.Lacks
	}
	if err := json.Unmarshal(body, &got); err != nil {
		t.Fatal(err)
	}
	var kinds []findings.LackKind
	for _, l := range got.Lacks {
		kinds = append(kinds, l.Kind)
	}
	if !slices.Equal(kinds, []findings.LackKind{"unread", "estimated", "truncated"}) {
		t.Errorf("got %s", body)
	}
	released := frontend.IncompleteMessage(&partial) + "; the list is a sample"
	if got.Incomplete != released || got.Lacks.String() != released {
		t.Errorf("got %s, want the text %q", body, released)
	}
}
