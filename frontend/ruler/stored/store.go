package stored

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// object is the name of the tenant's state object, and newestVersion is the newest version of its format.
	object        = "stored_rules"
	newestVersion = 4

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
}

// Version returns the oldest version of the format that can hold the rules.
func (l List) Version() uint32 {
	version := uint32(1)
	for _, r := range l.Rules {
		version = max(version, r.Version())
	}
	return version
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
		return newList(rules), true, nil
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
	return duty.Document(id, object, newestVersion, marshalList, unmarshalList)
}

func marshalList(l List) ([]byte, uint32, error) {
	data, err := json.Marshal(l)
	if len(data) > MaxBytes {
		return nil, 0, Errorf(http.StatusConflict, "the stored rules of the tenant would exceed 1 MiB: delete some, or move them to files")
	}
	return data, l.Version(), err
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
