package stored

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// object is the name of the tenant's state object, and version is the version of its format. Earlier
	// versions only lack fields.
	object  = "stored_rules"
	version = 4

	// MaxBytes limits the JSON of all stored rules of a tenant.
	MaxBytes = 1 << 20
)

// ErrUnreadable reports an object that is damaged, or that a later release wrote. Retrying does not help.
var ErrUnreadable = errors.New("restore the object, or delete it to start without stored rules")

// List is one version of a tenant's stored rules.
type List struct {
	// Stamp is a random ID of this version. It is empty if there are no rules.
	Stamp string `json:"stamp,omitempty"`
	// Rules are sorted by name.
	Rules []*Rule `json:"rules"`
	// Migrated is set if no rule is left that was written for the names of an earlier release.
	Migrated bool `json:"migrated,omitempty"`
	// Former has the settings that Migrate has replaced, by the ID of their SLO, until that is edited.
	Former map[string]*Objective `json:"former,omitempty"`
}

// NewID returns a random ID.
func NewID() string { return strings.ToLower(rand.Text()[:16]) }

// Load returns the stored rules of a tenant.
func Load(ctx context.Context, store backend.Store, id tenant.ID) (List, error) {
	v, err := listDoc(id).Read(ctx, store)
	return v.Value, explain(err)
}

// Change applies edit to a copy of the latest rules, and saves the result with a conditional write. It starts
// again if another process was faster, so edit must be idempotent: it sees its own result if the response to a
// write was lost. edit must replace the rules that it changes.
func Change(ctx context.Context, store backend.Store, id tenant.ID, edit func([]*Rule) ([]*Rule, error)) (List, error) {
	return change(ctx, store, listDoc(id), edit)
}

func change(ctx context.Context, store backend.Store, doc document.Doc[List], edit func([]*Rule) ([]*Rule, error)) (List, error) {
	v, err := doc.Update(ctx, store, func(old List) (List, bool, error) {
		rules, err := edit(slices.Clone(old.Rules))
		if err != nil || slices.Equal(rules, old.Rules) {
			return old, false, err
		}
		next := newList(rules)
		next.Migrated = old.Migrated || len(old.Rules) == 0
		next.Former = maps.Clone(old.Former)
		for _, r := range old.Rules {
			if !slices.Contains(rules, r) {
				delete(next.Former, r.ID)
			}
		}
		return next, true, nil
	})
	return v.Value, explain(err)
}

// Migrate replaces each rule with the result of upgrade, which is a copy if it differs, and sets List.Migrated. All that
// is one conditional write. If the rules no longer have the stamp, it only returns them.
func Migrate(ctx context.Context, store backend.Store, id tenant.ID, stamp string, upgrade func(*Rule) *Rule) (List, error) {
	v, err := listDoc(id).Update(ctx, store, func(old List) (List, bool, error) {
		if old.Stamp != stamp {
			return old, false, nil
		}
		next := newList(slices.Clone(old.Rules))
		next.Migrated = true
		next.Former = map[string]*Objective{}
		for i, r := range next.Rules {
			if next.Rules[i] = upgrade(r); next.Rules[i] == r {
				continue
			}
			next.Rules[i].Revision++
			if r.Objective != nil {
				next.Former[r.ID] = r.Objective
			}
		}
		return next, true, nil
	})
	return v.Value, explain(err)
}

func newList(rules []*Rule) List {
	slices.SortFunc(rules, func(a, b *Rule) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	l := List{Rules: rules}
	if len(rules) > 0 {
		l.Stamp = NewID()
	}
	return l
}

func listDoc(id tenant.ID) document.Doc[List] {
	return duty.Document(id, object, version, marshalList, unmarshalList)
}

func marshalList(l List) ([]byte, uint32, error) {
	data, err := json.Marshal(l)
	if len(data) > MaxBytes {
		return nil, 0, Errorf(http.StatusConflict, "the stored rules of the tenant would exceed 1 MiB: delete some, or move them to files")
	}
	return data, version, err
}

func unmarshalList(data []byte) (l List, err error) {
	err = json.Unmarshal(data, &l)
	incomplete := func(r *Rule) bool {
		return r == nil || (r.Alert == nil) == (r.Objective == nil) || r.Alert != nil && r.Alert.Threshold == nil
	}
	if err == nil && slices.ContainsFunc(l.Rules, incomplete) {
		err = errors.New("a rule is incomplete")
	}
	return l, err
}

func isUnreadable(err error) bool {
	return errors.Is(err, duty.ErrDamaged) || errors.Is(err, duty.ErrLaterVersion)
}

// explain converts the errors of a document into those of this package.
func explain(err error) error {
	switch {
	case isUnreadable(err):
		return fmt.Errorf("%w: %w", err, ErrUnreadable)
	case errors.Is(err, document.ErrBusy):
		return Errorf(http.StatusServiceUnavailable, "too many concurrent changes to the stored rules: try again")
	}
	return err
}
