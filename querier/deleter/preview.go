package deleter

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/retention"
)

// previewTimeout limits the preview of one place.
const previewTimeout = 15 * time.Second

// preview returns what the deletion of a dry run would do besides removing the matched spans, and the places that
// could not tell. someUnread means that matching could not read all sources.
func (j *job) preview(ctx context.Context, someUnread bool) (notes, unread []string) {
	own := []deletion.Preview{{Place: "log records", Notes: j.previewRecords}, {Place: "retention rules", Notes: j.previewRetention}, {Place: "rollups", Notes: j.previewRollups},
		{Place: "the quarantine", Notes: j.previewQuarantine}}
	for _, p := range slices.Concat(j.o.Previews, own) {
		limited, cancel := context.WithTimeout(ctx, previewTimeout)
		found, err := p.Notes(limited, j.record)
		cancel()
		if err != nil {
			unread = append(unread, p.Place+": "+err.Error())
		}
		for _, note := range found {
			notes = append(notes, deletion.Mask(note, j.record.Query))
		}
	}
	if someUnread && !j.record.DeletesTenant() {
		notes = append(notes, "If a block is damaged and is not restored, all of its unreadable traces would be deleted too.")
	}
	return notes, unread
}

// previewRollups covers the deletion of a tenant. Matching searches the rollups for all other deletions.
func (j *job) previewRollups(ctx context.Context, r *deletion.Record) ([]string, error) {
	if !r.DeletesTenant() {
		return nil, nil
	}
	s, err := j.o.Manifests.Read(ctx, j.tenant, 0)
	if err != nil || !slices.ContainsFunc(s.Blocks, (*manifest.Entry).RollupsOnly) {
		return nil, err
	}
	return []string{"The rollups of spans that retention rules have removed would be deleted, and with them all past rates, errors and percentiles."}, nil
}

func (j *job) previewQuarantine(ctx context.Context, r *deletion.Record) ([]string, error) {
	portions := 0
	err := j.o.Store.List(ctx, string(j.tenant)+"/quarantine/", func(backend.Object) error {
		portions++
		return nil
	})
	if r.Kind == deletion.ByIDs {
		return deletion.CountNote("Quarantined portions that would be deleted whole if they may hold these traces", portions), err
	}
	return deletion.CountNote("Quarantined portions that would be deleted whole, because they cannot be searched", portions), err
}

// previewRetention names the retention rules that would judge traces differently after a redaction.
func (j *job) previewRetention(ctx context.Context, r *deletion.Record) (notes []string, err error) {
	if r.Attribute == "" || j.o.Retention == nil {
		return nil, nil
	}
	attribute, err := redaction.ParseAttribute(r.Attribute)
	if err != nil {
		return nil, err
	}
	policy, policyErr := j.o.Retention(ctx, j.tenant)
	if policy == nil {
		return nil, policyErr
	}
	for _, rules := range policy.Lists {
		for i := range rules.List {
			note, err := noteOnRule(rules.List, i, policy.Default, attribute)
			if err != nil {
				return notes, err
			}
			if note != "" && !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}
	return notes, policyErr
}

// noteOnRule says what the redaction of an attribute means for the traces of one rule in a list, or returns "".
func noteOnRule(list []retention.Rule, i int, byDefault time.Duration, a redaction.Attribute) (string, error) {
	rule, name := list[i], "retention rule "+strconv.Itoa(i+1)
	if rule.Name != "" {
		name = "retention rule " + strconv.Quote(rule.Name)
	}
	query, err := traceql.Parse(rule.Query)
	if err != nil || query.Pipeline == nil {
		return "", fmt.Errorf("this querier cannot parse %s", name)
	}
	program, err := engine.New(query.Pipeline, storage.TimeRange{})
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	reads := "reads"
	if !slices.ContainsFunc(program.Columns(), a.Is) {
		if !mayReadAnyAttribute(program) {
			return "", nil
		}
		reads = "may read"
	}
	// A trace that matches no other rule gets the retention of a rule for all traces, or the default.
	shortest := byDefault
	for _, later := range slices.Backward(list[i+1:]) {
		if later.Share == retention.All && isEveryTrace(later.Query) {
			shortest = later.Retention
		}
		shortest = min(shortest, later.Retention)
	}
	if rule.Retention > shortest {
		return fmt.Sprintf("The redaction would end the protection of %s, which %s this attribute. Traces that no longer match may be removed at the age of %s, instead of being kept %s.",
			name, reads, ageText(shortest), keptText(rule.Retention)), nil
	}
	return fmt.Sprintf("The redaction can change which traces match %s, which %s this attribute. A trace that begins to match is kept only %s.", name, reads, keptText(rule.Retention)), nil
}

// mayReadAnyAttribute reports whether a query has has(), or the weight, whose attribute each tenant chooses.
func mayReadAnyAttribute(p *engine.Program) bool {
	weighs := false
	p.EachField(func(f *traceql.Field) { weighs = weighs || f.Intrinsic == traceql.SpanWeight })
	return weighs || len(p.Sought()) > 0
}

func isEveryTrace(text string) bool { return strings.ReplaceAll(text, " ", "") == everyTrace }

func ageText(d time.Duration) string {
	const day = 24 * time.Hour
	if d%day == 0 {
		return fmt.Sprintf("%dd", int64(d/day))
	}
	return setting.Duration{To: &d}.String()
}

func keptText(d time.Duration) string {
	if d == retention.Forever {
		return "forever"
	}
	return "for " + ageText(d)
}
