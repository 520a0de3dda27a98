package rollback

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/frontend/ruler/vanished"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/crossblock/segments"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// These checks concern a tenant's objects outside its blocks and its manifest.

func (t *tenantCheck) checkOverrides(ctx context.Context) error {
	raw, _, err := t.Store.Read(ctx, path.Join(string(t.id), limits.Object), "")
	if errors.Is(err, backend.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	var overrides map[string]any
	if err := json.Unmarshal(raw, &overrides); err != nil {
		return fmt.Errorf("%s: %w", limits.Object, err)
	}
	unknown := unknownKeys("", overrides, t.Release.limits)
	if len(unknown) > 0 {
		slices.Sort(unknown)
		t.add(Finding{Kind: Overrides, Prevents: true,
			Problem: "The release applies none of the limits that were set through the API, because it does not know " + strings.Join(unknown, ", ") + ".",
			Remedy:  "Remove those keys from the tenant's overrides."})
	}
	if t.Release.has(slipGuards) {
		return nil
	}
	doubts, err := limits.DoubtsIn(bytes.TrimSpace(raw))
	for _, doubt := range doubts {
		t.add(slip(fmt.Errorf("%s: %w", limits.Object, doubt)))
	}
	return err
}

// unknownKeys returns the keys of a section that are neither known nor the section of a known key.
func unknownKeys(prefix string, section map[string]any, known []string) (unknown []string) {
	for name, value := range section {
		key := prefix + name
		inner, _ := value.(map[string]any)
		switch {
		case len(inner) > 0:
			unknown = append(unknown, unknownKeys(key+".", inner, known)...)
		case !slices.ContainsFunc(known, func(k string) bool { return k == key || strings.HasPrefix(k, key+".") }):
			unknown = append(unknown, key)
		}
	}
	return unknown
}

func (t *tenantCheck) checkRemoteWrite(ctx context.Context) error {
	const prefix = "remote_write."
	return t.Store.List(ctx, path.Join(string(t.id), duty.Folder, prefix), func(o backend.Object) error {
		name := path.Base(o.Key)
		target := strings.TrimPrefix(name, prefix)
		if t.Release.remoteWrite == 0 {
			t.add(Finding{Kind: RemoteWrite, Problem: "The release has no remote write, and sends nothing to target " + target + ".",
				Remedy: "Silence the alerts that need these metrics."})
			return nil
		}
		_, version, err := duty.NewState(t.Store, t.id, name).Load(ctx, math.MaxUint32)
		if errors.Is(err, duty.ErrDamaged) {
			return nil // every release replaces it
		}
		if int(version) > t.Release.remoteWrite {
			t.add(Finding{Kind: RemoteWrite, Prevents: true,
				Problem: "The release cannot read the counters of remote write target " + target + ", and would send nothing to it.",
				Remedy:  "Remove the keys for native histograms, weights and labels while this version runs, or delete " + o.Key + " to reset the counters."})
		}
		return err
	})
}

func (t *tenantCheck) checkArchive(ctx context.Context) error {
	if t.Release.has(archivedTraces) {
		return nil
	}
	current := func(context.Context, tenant.ID) (*manifest.State, error) { return t.manifest, nil }
	entries, err := archive.New(t.Store, archive.DefaultConfig(), current).List(ctx, t.id)
	if len(entries) > 0 {
		t.add(Finding{Kind: Archive,
			Problem: fmt.Sprintf("The release ignores the archive, and does not find its %s after their blocks have expired.", plural.Of(len(entries), "trace")),
			Remedy:  "Download those that you need. The archive stays in the store for the next upgrade."})
	}
	return err
}

// newInStoredRules says what each version of stored rules has added.
var newInStoredRules = []string{2: "an environment", 3: "requests, span:class", 4: "span:outcome, span:callOutcome, span:code, the class stream, + on strings or count_distinct_over_time()"}

func (t *tenantCheck) checkStoredRules(ctx context.Context) error {
	list, err := stored.Load(ctx, t.Store, t.id)
	switch {
	case len(list.Rules) == 0:
	case t.Release.storedRules == 0:
		t.add(Finding{Kind: StoredRules,
			Problem: fmt.Sprintf("The release does not evaluate the alerts and SLOs that were created in the UI (%d).", len(list.Rules)),
			Remedy:  "Export them to a rule file."})
	case list.Version() > t.Release.storedRules:
		var names []string
		for _, r := range list.Rules {
			if r.Version() > t.Release.storedRules {
				names = append(names, strconv.Quote(r.Name))
			}
		}
		unknown := strings.Join(newInStoredRules[t.Release.storedRules+1:], ", ")
		t.add(Finding{Kind: StoredRules, Prevents: true,
			Problem: fmt.Sprintf("The release evaluates none of the alerts and SLOs that were created in the UI (%d), because the following ones use %s: %.1000s.", len(list.Rules), unknown, strings.Join(names, ", ")),
			Remedy:  "Delete those rules, or save them through the API without " + unknown + "."})
	}
	return err
}

// checkFormerNames is for the release that has renamed operations, but does not follow their former names.
func (t *tenantCheck) checkFormerNames(ctx context.Context) error {
	if !t.Release.has(spanClasses) || t.Release.has(formerNames) {
		return nil
	}
	list, err := stored.Load(ctx, t.Store, t.id)
	var names []string
	for _, r := range list.Rules {
		if mayHaveFormerName(r) {
			names = append(names, strconv.Quote(r.Name))
		}
	}
	if len(names) > 0 {
		t.add(Finding{Kind: StoredRules,
			Problem: fmt.Sprintf("The release does not follow renamed operations, so these rules may watch nothing: %.1000s.", strings.Join(names, ", ")),
			Remedy:  "Give them the operations that the service's page shows now."})
	}
	return err
}

func mayHaveFormerName(r *stored.Rule) bool {
	set, err := r.Parse(rulefile.Defaults{Interval: time.Minute})
	if err != nil {
		return false // no release evaluates it
	}
	var names []vanished.Name
	for rule := range set.Rules {
		names = vanished.OfRule(rule, &limits.Metrics{})
	}
	for _, o := range set.Objectives {
		names = vanished.OfObjective(o)
	}
	return slices.ContainsFunc(names, func(n vanished.Name) bool {
		return n.Kind == vanished.Operation && !(*derived.Rules)(nil).KeepsOperationOfFormat5("", n.Value)
	})
}

func (t *tenantCheck) checkNotifications(ctx context.Context) error {
	if t.Release.has(receivers) {
		return nil
	}
	alerts, err := notify.Unfinished(ctx, t.Store, t.id, "")
	if alerts > 0 {
		t.add(Finding{Kind: Notifications,
			Problem: fmt.Sprintf("The release notifies only through Alertmanager. It does not send resolved notifications for %s to the receivers of ruler.receivers_file, and its deletions do not reach their stored text.", plural.Of(alerts, "alert")),
			Remedy:  "Wait until they are resolved, or close them in PagerDuty and delete " + path.Join(string(t.id), duty.Folder, notify.Object) + "."})
	}
	return err
}

func (t *tenantCheck) checkMutes(ctx context.Context) error {
	if !t.Release.takesWildcardsLiterally() {
		return nil
	}
	patterns, err := notify.MutedPatterns(ctx, t.Store, t.id)
	if len(patterns) > 0 {
		t.add(Finding{Kind: Notifications,
			Problem: fmt.Sprintf("The release takes * literally, so it sends the alerts that these conditions mute: %q.", patterns),
			Remedy:  "Mute those alerts by their exact names."})
	}
	return err
}

func (t *tenantCheck) checkNarrowMutes(ctx context.Context) error {
	if !t.Release.has(receivers) || t.Release.has(narrowMutes) {
		return nil
	}
	mutes, err := notify.ActiveMutes(ctx, t.Store, t.id)
	mutes = slices.DeleteFunc(mutes, func(m notify.Mute) bool { return !m.IsNarrowed() })
	if len(mutes) > 0 {
		t.add(Finding{Kind: Notifications,
			Problem: fmt.Sprintf("The release does not obey the mutes that name a service namespace or the environment <none> (%d), so it sends their alerts.", len(mutes)),
			Remedy:  "Mute those alerts again after the rollback. Such a mute covers the services of that name in all namespaces."})
	}
	return err
}

func (t *tenantCheck) checkReviews(ctx context.Context) error {
	if t.Release.has(incidentReviews) {
		return nil
	}
	n, err := incidents.CountReviews(ctx, t.Store, t.id)
	if n > 0 {
		t.add(Finding{Kind: Reviews,
			Problem: fmt.Sprintf("The release ignores which incidents are acknowledged or dismissed (%d), and may send alerts for them.", n),
			Remedy:  "Silence those in Alertmanager. The reviews stay in the store for the next upgrade."})
	}
	return err
}

func (t *tenantCheck) checkTraceIndex(ctx context.Context) error {
	if t.Release.has(segmentedIndex) {
		return nil
	}
	_, err := t.Store.Stat(ctx, segments.RootKey(t.id))
	if errors.Is(err, backend.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	t.add(Finding{Kind: TraceIndex,
		Problem: "The release deletes the segmented trace index, so this tenant's queries become slower.",
		Remedy:  "None is needed. The next upgrade builds the index again."})
	return nil
}
