package findings

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/findings/phases"
	"github.com/clewtrace/clew/storage/tenant"
)

// dump writes all that a value reaches, apart from maps of pointers. It follows each pointer once.
func dump(to *strings.Builder, v reflect.Value, seen map[string]bool) {
	switch v.Kind() {
	case reflect.Pointer:
		key := fmt.Sprint(v.Type(), v.Pointer())
		to.WriteString(key)
		if !v.IsNil() && !seen[key] {
			seen[key] = true
			dump(to, v.Elem(), seen)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			isCache := slices.Contains([]string{"peerFilter", "calm", "senders", "profiles", "reader", "rules"}, v.Type().Field(i).Name)
			if !isCache {
				dump(to, v.Field(i), seen)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			dump(to, v.Index(i), seen)
		}
	default:
		fmt.Fprint(to, v, " ")
	}
}

func TestStagesKeepTheirInputs(t *testing.T) {
	// Two faults in a row make pieces, the wait for pay makes an anchor, and the failures fire a condition.
	w := newWorld(t).run(60, 30, func(m, _ int) *step {
		stock := server("stock", 5).failing(m >= -20 && m < -12, "no stock")
		pay := server("pay", 5).failing(m >= -12 && m < -6, "declined")
		return server("web", 5, client(1, stock), client(pick(m >= -4, 900.0, 1), pay)).passing()
	})
	ctx := t.Context()
	r := Request{Start: now.Add(-time.Hour), End: now, Causes: true}
	f := &finder{source: w.querier, tenant: tenant.Single, Answer: &Answer{}, request: r, judged: Judge(ctx, w.querier, tenant.Single, r)}

	// keep compares the results of a stage with what they are after all later ones.
	keep := func(stage string, results ...any) {
		text := func() string {
			var b strings.Builder
			seen := map[string]bool{}
			for _, result := range results {
				dump(&b, reflect.ValueOf(result), seen)
			}
			return b.String()
		}
		before := text()
		t.Cleanup(func() {
			if text() != before {
				t.Errorf("a later stage has changed the results of %s", stage)
			}
		})
	}

	fired := f.allPaging()
	keep("judge", fired)
	read, err := f.readScreened(ctx, timelineOf(minutesOf(Period{r.Start, r.End}).from, now, 1, changes.MaxBaselineSteps), true)
	if err != nil {
		t.Fatal(err)
	}
	keep("read", read)
	fl, detected, err := f.detect(ctx, read, true)
	if err != nil {
		t.Fatal(err)
	}
	keep("detect", fl, detected)
	kept := f.sift(ctx, fl, detected, fired, true)
	keep("sift", kept)
	fl, judged := f.trace(ctx, fl, kept, true)
	keep("trace", fl, judged)
	caused := f.link(ctx, fl, judged, true)
	keep("link", caused)
	groups := f.fold(ctx, fl, caused, true)
	keep("fold", groups)
	all := joinAndRank(fl, groups, fired)
	keep("join", all)
	for _, g := range all {
		found := g.finding()
		g.measure(found, nil)
		f.addCauses(ctx, found)
		factsOf(found)
	}

	for what, happened := range map[string]bool{
		"fired":   slices.ContainsFunc(kept, func(e *condition) bool { return e.fires }),
		"was cut": slices.ContainsFunc(judged, func(e *traced) bool { return e.cuts != phases.Cuts{} }),
		"waits":   slices.ContainsFunc(caused, func(e *linked) bool { return e.callee.Name != "" }),
		"pages":   slices.ContainsFunc(all, func(g *ranked) bool { return g.severity != Minor }),
	} {
		if !happened {
			t.Errorf("nothing %s", what)
		}
	}
}
