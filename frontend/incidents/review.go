package incidents

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Reviews have an object of their own: any frontend changes them, and an incident that is not in the history can
// have one. They hold nothing that spans have contributed in words.
const (
	reviewsObject, reviewsVersion = "reviews", 1
	// maxReviews is about as many as the history has incidents.
	maxReviews = 2000
)

// Status is what a person has said about an incident.
type Status string

// The statuses.
const (
	Acknowledged Status = "acknowledged" // somebody works on it
	Dismissed    Status = "dismissed"    // it is no problem, and has no alert
)

// Review is the status of an incident, and who set it at which Unix millisecond.
type Review struct {
	Status Status `json:"status"`
	By     string `json:"by,omitempty"`
	At     int64  `json:"at"`
}

type storedReview struct {
	Review
	ID string `json:"id"`
	// Severity is that of the incident at the time. A dismissal does not hold for a higher one.
	Severity findings.Severity `json:"severity"`
	// OutsideProduction is set if the incident did not affect production then. A dismissal does not hold once it does.
	OutsideProduction bool `json:"outsideProduction,omitempty"`
	// Kind is set if the incident was not in the history, which may yet give it the ID of a minute nearby.
	Kind findings.Kind `json:"kind,omitempty"`
}

// reviews is the JSON content of a tenant's object. The oldest is first.
type reviews struct {
	List []storedReview `json:"reviews"`
}

func (r *storedReview) isAbout(f *findings.Finding) bool {
	if r.ID == f.IncidentID {
		return true
	}
	if r.Kind == "" || r.Kind != f.Kind {
		return false
	}
	own, isOwnID := sinceOf(r.ID)
	other, isOtherID := sinceOf(f.IncidentID)
	return isOwnID && isOtherID && r.ID[idDigits/2:] == f.IncidentID[idDigits/2:] && own.Sub(other).Abs() < settlesAfter
}

// lapsesFor reports whether a review is a dismissal that a finding has outgrown.
func (r *storedReview) lapsesFor(f *findings.Finding) bool {
	return r.Status == Dismissed && (rankOf(latestSeverity(f)) > rankOf(r.Severity) || r.OutsideProduction && affectsProduction(f))
}

// latestSeverity is what a review is about: whoever dismisses a mild return must be paged if the outage comes back.
func latestSeverity(f *findings.Finding) findings.Severity {
	return cmp.Or(f.LatestSeverity, f.Severity)
}

func affectsProduction(f *findings.Finding) bool {
	return findings.IsNamedLikeProduction(alertEnvironment(f))
}

// latest returns the newest review about a finding, or nil.
func (all reviews) latest(f *findings.Finding) *storedReview {
	for i := range slices.Backward(all.List) {
		if all.List[i].isAbout(f) {
			return &all.List[i]
		}
	}
	return nil
}

// of returns the review that holds for a finding, or nil.
func (all reviews) of(f *findings.Finding) *Review {
	if r := all.latest(f); r != nil && !r.lapsesFor(f) {
		return &r.Review
	}
	return nil
}

func reviewsDocument(id tenant.ID) document.Doc[reviews] {
	marshal := func(all reviews) ([]byte, uint32, error) {
		data, err := json.Marshal(all)
		return data, reviewsVersion, err
	}
	unmarshal := func(data []byte) (all reviews, err error) {
		err = json.Unmarshal(data, &all)
		return all, err
	}
	doc := duty.Document(id, reviewsObject, reviewsVersion, marshal, unmarshal)
	doc.Recover = func(err error) (reviews, bool) { return reviews{}, errors.Is(err, duty.ErrDamaged) }
	return doc
}

// readReviews takes a damaged object for an empty one, so that it holds back no alert.
func readReviews(ctx context.Context, store backend.Store, id tenant.ID) (reviews, error) {
	v, err := reviewsDocument(id).Read(ctx, store)
	if errors.Is(err, duty.ErrDamaged) {
		return reviews{}, nil
	}
	return v.Value, err
}

// Reviews returns the reviews of some findings of a tenant, by their IncidentID. A namespace-restricted user gets
// only those of the stored incidents that they may see. k may be nil.
func (k *Keeper) Reviews(ctx context.Context, id tenant.ID, found []*findings.Finding) (map[string]*Review, error) {
	out := map[string]*Review{}
	if k == nil || id.Many() || len(found) == 0 {
		return out, nil
	}
	all, err := readReviews(ctx, k.o.Store, id)
	if err != nil {
		return nil, err
	}
	for _, f := range found {
		if review := all.of(f); review != nil {
			out[f.IncidentID] = review
		}
	}
	user := redact.FromContext(ctx)
	if user == nil || len(out) == 0 {
		return out, nil
	}
	s, _, err := k.read(ctx, id, func(r *incident) bool { return out[r.ID] != nil })
	if err != nil {
		return nil, err
	}
	visible := map[string]*Review{}
	for _, r := range s.Incidents {
		if r.restrict(user) {
			visible[r.ID] = out[r.ID]
		}
	}
	return visible, nil
}

// addReviews sets the reviews of a tenant's incidents, and returns what they lack.
func (k *Keeper) addReviews(ctx context.Context, id tenant.ID, incidents []*incident) findings.Lacks {
	var found []*findings.Finding
	for _, r := range incidents {
		found = append(found, r.Finding)
	}
	byID, err := k.Reviews(ctx, id, found)
	if err != nil {
		return findings.Lacks{ReviewsUnread}
	}
	for _, r := range incidents {
		r.Review = byID[r.ID]
	}
	return nil
}

// ReviewsUnread is what an answer lacks after an error of Reviews.
var ReviewsUnread = findings.NewLack(findings.LackReviews, "the store did not say which incidents are acknowledged or dismissed")

// MayReview returns why the user in the context cannot review an incident that List has returned to them, or nil.
func MayReview(ctx context.Context, i *Incident) error {
	switch {
	case i.Tenant != "":
		return errManyTenants
	case redact.FromContext(ctx) != nil && (i.OnDemand || i.Reduced != ""):
		return &frontend.Error{Code: http.StatusForbidden, Msg: "namespace-restricted users can review an incident only once it is stored, and if all its services are in their namespaces"}
	}
	return nil
}

var errManyTenants = &frontend.Error{Code: http.StatusBadRequest, Msg: "an incident belongs to one tenant: open only that tenant to review it"}

// SetReview replaces the review of an incident, or removes it if review is nil. source is as for List.
func (k *Keeper) SetReview(ctx context.Context, source frontend.Counter, id tenant.ID, incident string, review *Review) error {
	if id.Many() {
		return errManyTenants
	}
	found, _, _, err := k.list(ctx, k.detector(source, id), &Query{ID: incident})
	if err != nil {
		return err
	}
	if len(found) == 0 {
		return &frontend.Error{Code: http.StatusNotFound, Msg: "there is no incident with this ID: use an incidentId from /api/clew/findings"}
	}
	if err := MayReview(ctx, &found[0].Incident); err != nil {
		return err
	}
	f := found[0].Finding
	_, err = reviewsDocument(id).Update(ctx, k.o.Store, func(all reviews) (reviews, bool, error) {
		before := len(all.List)
		all.List = slices.DeleteFunc(all.List, func(r storedReview) bool { return r.isAbout(f) })
		if review == nil {
			return all, len(all.List) < before, nil
		}
		stored := storedReview{Review: *review, ID: incident, Severity: latestSeverity(f), OutsideProduction: !affectsProduction(f)}
		stored.By = shortName(stored.By)
		if found[0].OnDemand {
			stored.Kind = f.Kind
		}
		all.List = append(all.List, stored)
		all.List = all.List[max(len(all.List)-maxReviews, 0):]
		return all, true, nil
	})
	if err != nil {
		return &frontend.Error{Code: http.StatusServiceUnavailable, Msg: fmt.Sprintf("the store did not confirm the change, so try again: %v", err)}
	}
	return nil
}

// applyReviews notes which open incidents are dismissed. If the reviews cannot be read, the last known ones hold, so
// that other alerts are not delayed.
func (w *worker) applyReviews(ctx context.Context, s *state) {
	if s.open() == 0 {
		return
	}
	all, err := readReviews(ctx, w.o.Store, w.id)
	if err != nil {
		w.log.Warn("cannot read which incidents are dismissed", "err", err)
		return
	}
	var lapsed []storedReview
	for _, r := range s.Incidents {
		if !r.isOpen() {
			continue
		}
		review := all.latest(r.Finding)
		if review != nil && review.lapsesFor(r.Finding) {
			lapsed = append(lapsed, *review)
			review = nil
		}
		r.Dismissed = review != nil && review.Status == Dismissed
	}
	if len(lapsed) == 0 {
		return
	}
	// They would otherwise hold again whenever the severity falls, and each rise would page anew.
	if err := removeReviews(ctx, w.o.Store, w.id, func(r storedReview) bool { return slices.Contains(lapsed, r) }); err != nil {
		w.log.Warn("cannot remove the reviews of incidents that have become worse", "err", err)
	}
}

func removeReviews(ctx context.Context, store backend.Store, id tenant.ID, isUnwanted func(storedReview) bool) error {
	_, err := reviewsDocument(id).Update(ctx, store, func(all reviews) (reviews, bool, error) {
		before := len(all.List)
		all.List = slices.DeleteFunc(all.List, isUnwanted)
		return all, len(all.List) < before, nil
	})
	return err
}

// DeleteReviews removes all reviews of a tenant.
func DeleteReviews(ctx context.Context, store backend.Store, id tenant.ID) error {
	return removeReviews(ctx, store, id, func(storedReview) bool { return true })
}
