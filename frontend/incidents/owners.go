package incidents

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// This file copies the resource attributes of limits.findings.label_attributes from the blamed service to an incident.
// They are stored apart from the labels of its alerts.

const (
	// ownerMinutes is how many minutes of spans say who owns a service.
	ownerMinutes = 15
	// maxOwnerBytes limits a value. A longer one is text rather than a name.
	maxOwnerBytes = 64
)

// blame is the labels of an alert that say where the fault is.
type blame struct {
	Service    string `json:"service,omitempty"`
	Namespace  string `json:"namespace,omitempty"`
	Dependency string `json:"dependency,omitempty"`
}

// blameOf returns the blame in the stored labels of an alert. A place belongs to nobody, so its service stands for it.
func blameOf(labels map[string]string) blame {
	b := blame{Service: labels["service"], Namespace: labels["service_namespace"]}
	if labels[placeLabel] == "" {
		b.Dependency = labels["dependency"]
	}
	return b
}

// owner has the attributes for one blame of an incident. Only a deletion changes them, because they are a part of the
// identity of alerts.
type owner struct {
	Blame blame `json:"blame"`
	// Of is the service whose spans from From up to To had the attributes. It is empty if no spans were found.
	Of         string            `json:"of,omitempty"`
	From       rollups.Minute    `json:"from,omitempty"`
	To         rollups.Minute    `json:"to,omitempty"`
	Attributes map[string]string `json:"attributes,omitempty"`
}

// ownerLabels returns the copied labels for a blame, or nil.
func (r *incident) ownerLabels(b blame) map[string]string {
	at := slices.IndexFunc(r.Owners, func(o owner) bool { return o.Blame == b })
	if at < 0 || len(r.Owners[at].Attributes) == 0 {
		return nil
	}
	labels := map[string]string{}
	for key, value := range r.Owners[at].Attributes {
		labels[limits.AttributeLabel(key)] = value
	}
	return labels
}

// withOwner returns the stored labels of an alert together with the copied ones.
func (r *incident) withOwner(stored map[string]string) map[string]string {
	labels := map[string]string{}
	maps.Copy(labels, r.ownerLabels(blameOf(stored)))
	maps.Copy(labels, stored)
	return labels
}

// addOwner completes the labels by which the alert of a place differs for one service. An empty value removes the
// label of another service.
func (r *incident) addOwner(affected map[string]string) {
	for _, o := range r.Owners {
		for key := range o.Attributes {
			affected[limits.AttributeLabel(key)] = ""
		}
	}
	maps.Copy(affected, r.ownerLabels(blameOfAffected(affected)))
}

func blameOfAffected(labels map[string]string) blame {
	return blame{Service: labels["service"], Namespace: labels["service_namespace"]}
}

// withoutOwner returns the present blames of an incident that have no owner yet. One that an alert has stays without.
func (r *incident) withoutOwner() (missing []blame) {
	settled := map[blame]bool{}
	for _, o := range r.Owners {
		settled[o.Blame] = true
	}
	for _, a := range append([]storedAlert{r.alert()}, r.Earlier...) {
		settled[blameOf(a.Labels)] = true
	}
	present := []blame{blameOf(r.labels())}
	for _, a := range r.affected() {
		present = append(present, blameOfAffected(a.Labels))
	}
	for _, b := range present {
		if b.Service != "" && !settled[b] {
			missing = append(missing, b)
			settled[b] = true
		}
	}
	return missing
}

// hasOwnerFrom reports whether an owner of an incident was read from the spans of a period.
func (r *incident) hasOwnerFrom(p findings.Period) bool {
	return slices.ContainsFunc(r.Owners, func(o owner) bool {
		return len(o.Attributes) > 0 && o.From.Time().Before(p.End) && o.To.Time().After(p.Start)
	})
}

// eraseOwners removes the names that are not known from the owners of an incident, as eraseLabels does from its alerts.
func (r *incident) eraseOwners(known func(name string) bool) {
	for i := range r.Owners {
		o := &r.Owners[i]
		for _, name := range []*string{&o.Blame.Service, &o.Blame.Namespace, &o.Blame.Dependency, &o.Of} {
			if !known(*name) {
				*name = erased
			}
		}
		maps.DeleteFunc(o.Attributes, func(_, value string) bool { return o.Of == erased || !known(value) })
	}
}

// Labelled is an incident with the labels that its alert has, or would have now. Until is 0 while it goes on.
type Labelled struct {
	Labels       map[string]string
	Since, Until int64
}

// Labelled returns the stored incidents between two times, as the user in the context may see them. That of a place
// comes once for each of its services, as its alert does. It detects nothing, and the lacks name the history's gaps.
func (k *Keeper) Labelled(ctx context.Context, tenants tenant.ID, start, end time.Time) (all []Labelled, lacks findings.Lacks, err error) {
	for _, id := range tenants.Each() {
		found, _, more, err := k.list(ctx, k.detector(nil, id), &Query{Start: start, End: end, onlyStored: true})
		if err != nil {
			return nil, nil, err
		}
		lacks.Add(more...)
		for _, r := range found {
			labels := k.withTenant(id, r.withOwner(r.labels()))
			for _, form := range (&receivers.Details{Labels: labels, Affected: r.affected()}).Forms() {
				all = append(all, Labelled{Labels: form.Labels, Since: r.Since, Until: cmp.Or(r.Until, r.Finding.Until)})
			}
		}
	}
	return all, lacks, nil
}
