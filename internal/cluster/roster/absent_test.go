package roster

import (
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/storeclock"
)

// TestAbsent lets an ingester disappear in each way. Only a timeout may leave it absent.
func TestAbsent(t *testing.T) {
	ctx, b := t.Context(), id("b", 1)
	steps := map[string]func(*Roster) (*List, error){
		"timeout": func(r *Roster) (*List, error) { return r.MarkLost(ctx, b) },
		"clear":   func(r *Roster) (*List, error) { return r.Clear(ctx, id("a", 1), 100, 2) },
		"expire": func(r *Roster) (*List, error) {
			return r.Expire(ctx, storeclock.New(r.store, storeclock.Options{}), -time.Hour)
		},
		"leave":    func(r *Roster) (*List, error) { return r.Remove(ctx, b) },
		"return":   func(r *Roster) (*List, error) { return r.Join(ctx, b, "") },
		"new disk": func(r *Roster) (*List, error) { return r.Join(ctx, id("b", 2), "") },
		"forget":   func(r *Roster) (*List, error) { _, err := r.Forget(ctx, "b"); return nil, err },
		"give up": func(r *Roster) (*List, error) {
			_, err := r.GiveUp(ctx, "b", func(portion.Identity) bool { return false }, 2)
			return nil, err
		},
	}
	for absent, histories := range map[bool][][]string{
		true: {{"timeout"}, {"timeout", "clear"}, {"timeout", "expire"}, {"forget", "return", "timeout"}},
		false: {{"leave"}, {"new disk"}, {"forget", "timeout"}, {"timeout", "forget"}, {"timeout", "clear", "forget"}, {"give up"},
			{"timeout", "clear", "give up"}, {"timeout", "return"}, {"timeout", "clear", "new disk"}},
	} {
		for _, history := range histories {
			store := new(backendtest.Memory)
			if _, err := open(store).Serve(ctx, id("a", 1), ""); err != nil {
				t.Fatal(err)
			}
			for _, step := range append([]string{"return"}, history...) {
				if _, err := steps[step](open(store)); err != nil {
					t.Fatal(err)
				}
			}
			if l, err := open(store).Read(ctx, 0); err != nil || slices.Equal(l.Absent, []string{"b"}) != absent || !absent && len(l.Absent) > 0 {
				t.Errorf("after %q, the absent ingesters are %q: %v", history, l.Absent, err)
			}
		}
	}
}
