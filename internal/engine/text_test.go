package engine

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/pattern"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// blockOfTexts returns a batch of a block with a trace for each list of texts. Its span has the first text as the
// attribute "first", and an event for each text, as its name and as the attribute "text".
func blockOfTexts(t *testing.T, texts [][]string) storage.Batch {
	var traces [][]enginetest.Span
	for _, own := range texts {
		span := enginetest.Span{ID: 1, Name: "x"}
		for _, text := range own {
			span.Attrs = map[string]any{"first": own[0]}
			span.Events = append(span.Events, map[string]any{"name": text, "text": text, "list": []any{"", text}, "other": "desk 1234"})
		}
		traces = append(traces, []enginetest.Span{span})
	}
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(enginetest.WireOf(t, traces...), enginetest.Epoch); err != nil {
		t.Fatal(err)
	}
	return enginetest.BatchesOf(t, enginetest.BlockOf(t, set))[0]
}

// TestTextsInStoredBytes compares searches in the bytes of whole columns with package regexp on each text.
func TestTextsInStoredBytes(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	pieces := []string{"", "de", "sk", "desk", "DEſ\u212a", "12", "34", "\n", "é", "\xff", "\x04", "a longer piece of text "}
	for _, most := range []int{2, 8} { // few different texts get a dictionary
		texts := make([][]string, 250)
		for i := range texts {
			texts[i] = make([]string, rng.IntN(3))
			for k := range texts[i] {
				for range 1 + rng.IntN(most) {
					texts[i][k] += pieces[rng.IntN(len(pieces))]
				}
			}
		}
		b := blockOfTexts(t, texts)
		for _, text := range []string{`desk`, `de`, `.*desk.*`, `(?i).*desk.*`, `(?i)desk.*`, `.*\d{4}.*`, `.*(sk|12)\n.*`, `.*é`, `.*e.*`, `.*\x04\x00.*`, `.*k\x{FFFD}.*`} {
			matches := regexp.MustCompile(`\A(?s:` + text + `)\z`).MatchString
			operators := []string{"=~"}
			if regexp.QuoteMeta(text) == text {
				operators = append(operators, "=")
			}
			for _, op := range operators {
				for field, n := range map[string]int{"span.first": 1, ".first": 1, "event.text": 2, "event.list": 2, "event:name": 2} {
					var want []uint32
					for i, own := range texts {
						if slices.ContainsFunc(own[:min(n, len(own))], matches) {
							want = append(want, uint32(i))
						}
					}
					query := fmt.Sprintf("{ %s %s %s }", field, op, strconv.Quote(text))
					got, err := compile(t, query, storage.TimeRange{}).Match(derivedtest.Context(t), b, nil)
					if err != nil || !slices.Equal(got, want) {
						t.Errorf("%s finds %v, want %v: %v", query, got, want, err)
					}
				}
			}
		}
	}
}

// TestOnlyTextsWithTheNeedleAreTested counts the values that a condition sees.
func TestOnlyTextsWithTheNeedleAreTested(t *testing.T) {
	var texts [][]string
	for n := range 250 {
		texts = append(texts, []string{fmt.Sprint("deadlock detected by process ", 1000+n)})
	}
	r, err := scan.Begin(derivedtest.Context(t), blockOfTexts(t, texts))
	if err != nil {
		t.Fatal(err)
	}
	defer r.End()
	all := r.Bitmap()
	all.SetRange(0, r.Rows)
	p, err := pattern.Compile(`(?i).*PROCESS 110\d.*`)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range []storage.Field{{Of: storage.OfSpan, Key: "first"}, {Of: storage.OfEvent, Key: "text"}, {Of: storage.OfEventName}} {
		tested := 0
		c := fieldFits(f, func(*storage.Value) traceql.Value { return *yes }, func(*traceql.Value) bool {
			tested++
			return true
		})
		c.needle = p.Needle
		if err := c.eval(r, all, r.Bitmap()); err != nil || tested != 10 {
			t.Errorf("%v: %d values were tested, want 10: %v", f, tested, err)
		}
	}
}
