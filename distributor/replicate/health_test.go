package replicate

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/internal/cluster/portion"
)

// TestHealth lets ingesters stop and resume accepting spans. Portions that were merely late must not
// affect their health.
func TestHealth(t *testing.T) {
	full := &portion.Refusal{Reason: "disk_full", Detail: "the disk is full"}
	for name, tc := range map[string]struct {
		push    func(*portion.Portion) (time.Duration, error)
		promote func(portion.ID) (time.Duration, error)
		want    string // of the reason; empty: spans can be written
	}{
		"full disks": {func(*portion.Portion) (time.Duration, error) { return 0, full },
			func(portion.ID) (time.Duration, error) { return 0, full }, "b: refused (disk_full): the disk is full"},
		"no connection": {func(*portion.Portion) (time.Duration, error) { return 0, errors.New("refused") },
			func(portion.ID) (time.Duration, error) { return 0, errors.New("refused") }, "c: refused"},
		"silence": {func(*portion.Portion) (time.Duration, error) { return time.Hour, nil },
			func(portion.ID) (time.Duration, error) { return time.Hour, nil }, "b: no answer within 1s"},
		"slow disks": {func(*portion.Portion) (time.Duration, error) { return time.Hour, nil }, nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, DefaultConfig(), 3, 3)
				var freed atomic.Int64
				push := func() error {
					_, err := c.Replicate(t.Context(), c.delivery(&freed, 0, 1, 2))
					return err
				}
				if err := errors.Join(push(), c.Health(t.Context(), true).NoQuorum); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()                     // all have been asked
				for _, i := range c.ingesters[1:] { // one is left, which is too few
					i.push, i.promote = tc.push, tc.promote
				}
				if push() == nil {
					t.Fatal("a portion is safe that one ingester has")
				}
				err := c.Health(t.Context(), true).NoQuorum
				if tc.want == "" && err != nil || tc.want != "" && (err == nil || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "a: ")) {
					t.Errorf("got %v, want %q", err, tc.want)
				}
				synctest.Wait()
				for _, i := range c.ingesters {
					i.push, i.promote = nil, nil
				}
				if err := c.Health(t.Context(), true).NoQuorum; err != nil { // without a push: balancers send none
					t.Errorf("when they take spans again: %v", err)
				}
				c.Wait()
			})
		})
	}
}
