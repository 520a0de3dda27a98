package rollback

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/policy"
	"github.com/clewtrace/clew/compactor/sweep"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// tenantCheck collects the findings of one tenant.
type tenantCheck struct {
	*Checker
	id       tenant.ID
	manifest *manifest.State
	history  retention.History
	// byDefault is the retention without rules, and longest is the age at which the last data expires.
	byDefault, longest time.Duration
	found              []Finding
}

func (c *Checker) checkTenant(ctx context.Context, id tenant.ID) (_ []Finding, err error) {
	t := &tenantCheck{Checker: c, id: id, byDefault: retention.OrForever(c.Retention(id))}
	t.manifest, err = c.Manifests.Read(ctx, id, 0)
	if err != nil {
		return nil, err
	}
	t.history, err = retention.Read(ctx, c.Store, id)
	if err != nil {
		return nil, err
	}
	t.longest = t.history.Policy(t.byDefault).Longest()
	t.checkManifest()
	t.checkBlocks()
	t.checkRetention()
	t.checkRetentionQueries()
	for _, check := range []func(context.Context) error{t.checkDeletions, t.checkOverrides, t.checkRemoteWrite, t.checkArchive, t.checkStoredRules, t.checkFormerNames, t.checkReviews, t.checkNotifications, t.checkMutes, t.checkNarrowMutes, t.checkTraceIndex} {
		if err := check(ctx); err != nil {
			return nil, err
		}
	}
	return t.found, nil
}

func (t *tenantCheck) add(f Finding) {
	f.Tenant = t.id
	t.found = append(t.found, f)
}

// addUntilExpiry adds an obstacle that lasts until some data expires. until is ignored if nothing ever does.
func (t *tenantCheck) addUntilExpiry(kind Kind, until time.Time, problem string) {
	f := Finding{Kind: kind, Prevents: true, Problem: problem, Remedy: "This never ends, because the tenant's data is kept forever. Restore an earlier backup."}
	if t.longest != retention.Forever {
		f.Until = until.UTC().Truncate(time.Second)
		f.Remedy = "Run this version until at least " + f.Until.Format(time.RFC3339) + ", or restore an earlier backup."
	}
	t.add(f)
}

func (t *tenantCheck) checkManifest() {
	if t.manifest.MinReader() <= t.Release.manifest {
		return
	}
	const effect = "The release can neither read the tenant nor store its spans, because "
	unreadable := slices.DeleteFunc(slices.Clone(t.manifest.Tombstones), func(s manifest.Tombstone) bool { return s.MinReader() <= t.Release.manifest })
	if len(unreadable) == 0 {
		t.add(Finding{Kind: ManifestFormat, Prevents: true, Problem: effect + "a part of the manifest still has a later format.",
			Remedy: "Have this version change the manifest once, for example by adding and removing a pin."})
		return
	}
	last := slices.MaxFunc(unreadable, func(a, b manifest.Tombstone) int { return a.ID.Compare(b.ID) })
	problem := fmt.Sprintf("%sof deletion %s, %s", effect, last.ID, describe(&last))
	if len(unreadable) > 1 {
		problem += ", and of " + plural.Of(len(unreadable)-1, "earlier deletion")
	}
	t.addUntilExpiry(ManifestFormat, last.ID.Timestamp().Add(sweep.TombstoneLifetime(t.longest)), problem+".")
}

// describe says why a tombstone needs a later format.
func describe(t *manifest.Tombstone) string {
	switch {
	case t.Attribute != "":
		return "a redaction"
	case t.StoredBefore != 0:
		return "which deleted the whole tenant"
	case len(t.Runs) > 0:
		return fmt.Sprintf("which deleted %d traces", t.Count())
	}
	return "which changed the rollups of removed spans"
}

func (t *tenantCheck) checkBlocks() {
	var convertible, removed, thinned int
	var newestThinned int64
	for _, e := range t.manifest.Blocks {
		switch {
		case e.NeedsThinningFormat() && !t.Release.has(retentionRules):
			thinned, newestThinned = thinned+1, max(newestThinned, e.Committed)
		case int(e.MinReader) > t.Release.reads.Block:
			convertible++
			if e.RollupsOnly() {
				removed++
			}
		}
	}
	if convertible > 0 {
		remedy := fmt.Sprintf("Run this version with storage.block_format=%d on all processes, until the compactor has converted them.", t.Release.blockFormat())
		if removed > 0 {
			lost := "their outcomes and codes"
			if !t.Release.has(spanClasses) {
				lost = "what tells requests from probes, waits and repeats"
			}
			if !t.Release.has(environments) {
				lost = "their environments, and " + lost
			}
			remedy += " The rollups of removed spans then lose " + lost + ", for good."
		}
		t.add(Finding{Kind: BlockFormat, Prevents: true,
			Problem: fmt.Sprintf("The release cannot read %s of a later format.", plural.Of(convertible, "block")),
			Remedy:  remedy})
	}
	if thinned > 0 {
		t.addUntilExpiry(ThinnedBlocks, time.Unix(0, newestThinned).Add(t.longest),
			fmt.Sprintf("The release cannot read %s with sampled traces or with the rollups of removed spans. They cannot be converted.", plural.Of(thinned, "block")))
	}
}

func (t *tenantCheck) checkRetention() {
	if _, held := policy.Describe(&t.history); len(held) > 0 {
		t.add(Finding{Kind: RetentionRules, Prevents: true,
			Problem: "A setting that keeps data longer is missing, and only the store's record of it applies. The release ignores that record, and would delete the data.",
			Remedy:  "Set the value that you want, and start this version with it. /status/compaction names the key."})
	}
	switch {
	case t.Release.has(retentionRules), t.history.Current.IsZero() && len(t.history.Earlier) == 0:
	case t.longest > t.byDefault:
		t.add(Finding{Kind: RetentionRules, Prevents: true,
			Problem: "The release ignores retention rules and compactor.rollup_retention, and deletes the data that they keep beyond compactor.retention.",
			Remedy:  "Raise the tenant's retention to that of the longest rule, or remove the rules and wait until that is in effect."})
	default:
		t.add(Finding{Kind: RetentionRules,
			Problem: "The release ignores retention rules, and keeps all traces for compactor.retention.",
			Remedy:  "Check that the store has room for them."})
	}
}

// checkRetentionQueries includes replaced rules, because they still keep data.
func (t *tenantCheck) checkRetentionQueries() {
	if !t.Release.has(retentionRules) {
		return
	}
	rules := slices.Clone(t.history.Current.List)
	for _, replaced := range t.history.Earlier {
		rules = append(rules, replaced.List...)
	}
	for _, r := range rules {
		if field := t.Release.unknownFieldIn(r.Query); field != "" {
			t.add(Finding{Kind: RetentionRules, Prevents: true,
				Problem: fmt.Sprintf("The release cannot read retention rules with %s, such as %.300s.", field, r.Query),
				Remedy:  "Use attributes instead, and wait until that is in effect."})
			return
		}
	}
}

// unknownFieldIn returns a field in a TraceQL query that the release cannot parse, or "".
func (r *Release) unknownFieldIn(query string) string {
	q, err := traceql.Parse(query)
	switch {
	case err != nil:
	case !r.has(environments) && traceql.Uses(q, traceql.SpanEnvironment):
		return traceql.SpanEnvironment.String()
	case !r.has(spanClasses) && traceql.Uses(q, traceql.SpanClass):
		return traceql.SpanClass.String()
	case !r.has(spanOutcomes) && stored.NeedsVersion4(query):
		return newInStoredRules[4]
	}
	return ""
}

// checkDeletions looks only at deletions that are matching or have a tombstone. All others are over.
func (t *tenantCheck) checkDeletions(ctx context.Context) error {
	if t.Release.has(deletions) {
		return nil
	}
	ids, err := deletion.Unmatched(ctx, t.Store, t.id)
	if err != nil {
		return err
	}
	for _, s := range t.manifest.Tombstones {
		ids = append(ids, s.ID)
	}
	slices.SortFunc(ids, ulid.ULID.Compare)
	var open []ulid.ULID
	for _, id := range slices.Compact(ids) {
		r, err := deletion.Get(ctx, t.Store, t.id, id)
		switch {
		case errors.Is(err, backend.ErrNotFound):
		case err != nil:
			return err
		case !r.DryRun && (r.State.Open() || r.NeedsPurge()):
			open = append(open, id)
		}
	}
	if len(open) > 0 {
		t.add(Finding{Kind: OpenDeletion, Prevents: true,
			Problem: fmt.Sprintf("The release would not finish %s. The oldest is %s.", plural.Of(len(open), "deletion"), open[0]),
			Remedy:  "Run this version until clew delete list shows that all are finished."})
	}
	return nil
}
