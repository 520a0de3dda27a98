package stored

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/cluster/duty"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// object is the name of the tenant's state object, and version is the version of its format.
	object  = "stored_rules"
	version = 1

	// MaxBytes limits the JSON of all stored rules of a tenant.
	MaxBytes = 1 << 20

	attempts = 30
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

// NewID returns a random ID.
func NewID() string { return strings.ToLower(rand.Text()[:16]) }

// Load returns the stored rules of a tenant.
func Load(ctx context.Context, store backend.Store, id tenant.ID) (List, error) {
	return load(ctx, duty.NewState(store, id, object))
}

// load never treats an unreadable object as an empty list, because the next change would then overwrite it.
func load(ctx context.Context, state *duty.State) (l List, err error) {
	data, found, err := state.Load(ctx, math.MaxUint32)
	switch {
	case errors.Is(err, duty.ErrDamaged):
		return List{}, fmt.Errorf("%w: %w", err, ErrUnreadable)
	case err != nil || found == 0:
		return List{}, err
	case found > version:
		return List{}, fmt.Errorf("a later release wrote state/%s (version %d): upgrade this process, or %w", object, found, ErrUnreadable)
	}
	err = json.Unmarshal(data, &l)
	incomplete := func(r *Rule) bool {
		return r == nil || (r.Alert == nil) == (r.Objective == nil) || r.Alert != nil && r.Alert.Threshold == nil
	}
	if err == nil && slices.ContainsFunc(l.Rules, incomplete) {
		err = errors.New("a rule is incomplete")
	}
	if err != nil {
		return List{}, fmt.Errorf("read state/%s: %s: %w", object, err.Error(), ErrUnreadable)
	}
	return l, nil
}

// Change applies edit to a copy of the latest rules, and saves the result with a conditional write. It starts
// again if another process was faster, so edit must be idempotent: it sees its own result if the response to a
// write was lost. edit must replace the rules that it changes.
//
// A store without conditional writes has one process, which must not call Change concurrently for a tenant.
func Change(ctx context.Context, store backend.Store, id tenant.ID, edit func([]*Rule) ([]*Rule, error)) (l List, err error) {
	err = retry(ctx, func() error {
		state := duty.NewState(store, id, object)
		if l, err = load(ctx, state); err != nil {
			return err
		}
		rules, err := edit(slices.Clone(l.Rules))
		if err != nil || slices.Equal(rules, l.Rules) {
			return err
		}
		l, err = save(ctx, state, rules)
		return err
	})
	return l, err
}

// overwrite replaces an unreadable object with an empty list.
func overwrite(ctx context.Context, store backend.Store, id tenant.ID) error {
	return retry(ctx, func() error {
		state := duty.NewState(store, id, object)
		_, err := load(ctx, state)
		if errors.Is(err, ErrUnreadable) {
			_, err = save(ctx, state, nil)
		}
		return err
	})
}

func save(ctx context.Context, state *duty.State, rules []*Rule) (List, error) {
	slices.SortFunc(rules, func(a, b *Rule) int { return strings.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)) })
	l := List{Rules: rules}
	if len(rules) > 0 {
		l.Stamp = NewID()
	}
	data, err := json.Marshal(l)
	if err != nil {
		return List{}, err
	}
	if len(data) > MaxBytes {
		return List{}, Errorf(http.StatusConflict, "the stored rules of the tenant would exceed 1 MiB: delete some, or move them to files")
	}
	return l, state.Save(ctx, version, data)
}

// retry calls write until it does not conflict with another process.
func retry(ctx context.Context, write func() error) error {
	for attempt := range attempts {
		if err := write(); !errors.Is(err, duty.ErrTakenOver) && !errors.Is(err, backend.ErrConflict) {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(mathrand.N(time.Duration(attempt+1) * 10 * time.Millisecond)):
		}
	}
	return Errorf(http.StatusServiceUnavailable, "too many concurrent changes to the stored rules: try again")
}
