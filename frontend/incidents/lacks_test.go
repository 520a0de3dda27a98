package incidents

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/tenant"
)

func (s *shop) answer(ctx context.Context, from, to float64) *findings.Answer {
	s.t.Helper()
	a, err := s.Findings(ctx, s.o.Querier, tenant.Single, findings.Request{Start: minute(from), End: minute(to), Causes: true})
	if err != nil {
		s.t.Fatal(err)
	}
	return a
}

func TestRecordNamesWhatItDidNotExamine(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 100})
		s.find = func(context.Context, spans.Counter, tenant.ID, findings.Request) (*findings.Answer, error) {
			a, m := &findings.Answer{}, minuteOf(time.Now().UnixMilli())
			if m > 30 && m <= 60 || m == 82 { // the rounds after a single failure make up for it
				a.Lacks.Add(findings.NewLack(findings.LackCheckFailed, "status codes were not checked").Because(`the query "secret" is too long`))
			}
			return a, nil
		}
		for m := 5.0; m <= 100; m++ {
			s.roundAt(m)
		}
		for from, want := range map[float64]string{15: "", 25: "status codes were not checked", 45: "status codes were not checked", 61: "", 75: ""} {
			for _, examine := range []bool{false, true} {
				h, err := s.List(t.Context(), s.o.Querier, tenant.Single, &Query{Start: minute(from), End: minute(from + 10), Examine: examine, Limit: 1})
				if got := s.answer(t.Context(), from, from+10).Lacks.String(); got != want || err != nil || h.Incomplete != want {
					t.Errorf("from minute %g: %q and %+v, want %q: %v", from, got, h, want, err)
				}
			}
		}
	})
}

func TestListNamesTheFirstGap(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		const none = 0
		expect := func(from, to, gap float64) {
			t.Helper()
			h, err := s.List(t.Context(), s.o.Querier, tenant.Single, &Query{Start: minute(from), End: minute(to), Limit: 1})
			if err != nil {
				t.Fatal(err)
			}
			named := strings.Contains(h.Incomplete, "gap at "+minute(gap).UTC().Format(time.RFC3339))
			if gap == none && h.Incomplete != "" || gap != none && !named {
				t.Errorf("from minute %g to %g: %q, want a gap at %g", from, to, h.Incomplete, gap)
			}
		}
		s.send(visits{to: 400})
		time.Sleep(time.Until(minute(44)))
		expect(42, 44, 42)
		s.roundAt(44) // has counted nothing of the hour that begins at the minute 43
		time.Sleep(time.Until(minute(48)))
		expect(10, 48, none)

		s.roundAt(50)
		s.roundAt(330) // leaves out the two hours from the minute 103
		time.Sleep(time.Until(minute(400)))
		expect(10, 50, none)
		expect(10, 300, 103)
		expect(120, 300, 120)
		expect(280, 330, none)
		expect(280, 400, 330)
		expect(395, 400, 395)
	})
}

func TestUncheckedChangesAreReadAgain(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 20})
		var checked []bool
		s.find = func(_ context.Context, _ spans.Counter, _ tenant.ID, r findings.Request) (*findings.Answer, error) {
			checked = append(checked, r.Checked)
			return &findings.Answer{Unchecked: len(checked) == 2}, nil
		}
		for m := 10.0; m < 14; m++ {
			s.roundAt(m)
		}
		if want := []bool{false, true, false, true}; !slices.Equal(checked, want) {
			t.Errorf("got %v, want %v", checked, want)
		}
	})
}

func TestTooManyLacksBecomeAGap(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		s.send(visits{to: 20})
		s.roundAt(20)
		c := s.stored().Examined
		for i := range maxLacks + 1 {
			c.note([]lack{{Text: fmt.Sprint(i), From: minute(1).UnixMilli(), Until: minute(2).UnixMilli()}}, minute(10), true)
		}
		gaps, err := c.gapsIn(t.Context(), &detector{q: s.o.Querier, id: tenant.Single}, findings.Period{Start: opening, End: minute(20)})
		if len(c.Lacks) != maxLacks || len(gaps) != 1 || err != nil {
			t.Errorf("%d lacks, and the gaps %v: %v", len(c.Lacks), gaps, err)
		}
	})
}

func TestMoreEnvironmentsThanAreExamined(t *testing.T) {
	inShop(t, 1, func(t *testing.T, s *shop) {
		faults := []fault{{place: "s1", from: 15, to: 60, failing: 1, message: "a"}}
		s.send(visits{from: 2, to: 25, environment: "a", faults: faults})
		s.roundAt(20)
		s.send(visits{from: 1, to: 25, environment: "bb", faults: faults})
		for i := range maxEnvironments {
			s.send(visits{to: 25, environment: strings.Repeat("x", 3+i)})
		}
		s.roundAt(25)
		all := s.answer(t.Context(), 0, 25)
		s.expect(all.Findings, "s1 15.. a")
		if len(all.Lacks) != 1 || !all.Lacks.Has(findings.LackEnvironmentsOmitted) || all.Findings[0].Calls != 10*perMinute {
			t.Errorf("%q: %+v", all.Lacks, all.Findings[0])
		}
		selected := s.answer(frontend.WithEnvironment(t.Context(), "bb"), 0, 25)
		s.expect(selected.Findings, "s1 15..")
		if len(selected.Lacks) > 0 {
			t.Error(selected.Lacks)
		}
	})
}

// The kind decides what a reader does, and the history keeps the brief text, whatever the words and their punctuation.
func TestRewordingALackChangesNothing(t *testing.T) {
	for _, c := range []struct {
		kind    findings.LackKind
		words   string
		detects bool // a reader who selects an environment does not trust the history
	}{
		{findings.LackEnvironmentsOmitted, "too many: some were skipped, so pick one", true},
		{findings.LackCoarse, omittedEnvironments.Text, false},
	} {
		inShop(t, 1, func(t *testing.T, s *shop) {
			s.send(visits{to: 20, environment: "a"})
			detected := false
			s.find = func(context.Context, spans.Counter, tenant.ID, findings.Request) (*findings.Answer, error) {
				detected = true
				return &findings.Answer{Lacks: findings.Lacks{
					findings.NewLack(c.kind, "%s", c.words).So("advice").Because("secret"),
					{Kind: "of_a_later_release", Text: "secret"},
				}}, nil
			}
			s.roundAt(20)
			if stored := fmt.Sprint(s.stored().Examined.Lacks); strings.Contains(stored, "secret") || strings.Contains(stored, "advice") {
				t.Errorf("the record has %s", stored)
			}
			h, err := s.List(t.Context(), s.o.Querier, tenant.Single, &Query{Start: minute(5), End: minute(15), Limit: 1})
			if err != nil || len(h.Lacks) != 2 {
				t.Fatalf("%+v, %v", h, err)
			}
			got := h.Lacks[0]
			if got.Kind != c.kind || got.Text != c.words || got.Until != minute(20).UnixMilli() || h.Lacks[1].Kind != "of_a_later_release" {
				t.Errorf("got %+v, want %+v", h.Lacks, c)
			}
			detected = false
			s.answer(frontend.WithEnvironment(t.Context(), "a"), 5, 15)
			if detected != c.detects {
				t.Errorf("%+v: detected on demand: %v", c, detected)
			}
		})
	}
}

func TestLacksOfRelease040(t *testing.T) {
	const text = "3 smaller changes were not measured"
	var s state
	err := json.Unmarshal(fmt.Appendf(nil, `{"until":2000,"lacks":[{"text":%q,"from":1000,"until":2000}]}`, text), &s.Examined)
	s.upgrade()
	got := s.Examined.lacksIn(findings.Period{Start: time.UnixMilli(0), End: time.UnixMilli(3000)})
	if err != nil || !got.Has(findings.LackOther) || got.String() != text {
		t.Errorf("got %+v: %v", got, err)
	}
}

func TestQueryInLooksAtFieldsAndNotAtStrings(t *testing.T) {
	for text, want := range map[string]string{
		`{ name = "span:environment" }`: `{ name = "span:environment" && span:environment = "a" }`,
		`{ span:environment = "b" }`:    `{ span:environment = "b" }`,
	} {
		if got := queryIn(text, "a"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
