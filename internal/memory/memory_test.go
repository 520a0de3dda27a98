package memory

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

const mib = 1 << 20

func enter(t *testing.T, b *Budget) (*Account, func()) {
	t.Helper()
	ctx, leave, err := b.Enter(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	return Of(ctx), leave
}

// TestShares lets one query take the whole common pool, while another runs within its share.
func TestShares(t *testing.T) {
	b := New(64*mib, "some.key", nil, nil) // two queries at a time, with 16 MiB each
	greedy, leaveGreedy := enter(t, b)
	modest, leaveModest := enter(t, b)
	if err := greedy.Charge(48 * mib); err != nil {
		t.Fatal(err)
	}
	if greedy.Try(1) {
		t.Error("a query took of another one's share")
	}
	if err := modest.Charge(16 * mib); err != nil {
		t.Errorf("a query cannot have its share: %v", err)
	}
	var full *FullError
	if err := modest.Charge(1); !errors.As(err, &full) || !strings.Contains(err.Error(), "64MiB") || !strings.Contains(err.Error(), "some.key") {
		t.Errorf("one byte too many: %v", err)
	}
	leaveGreedy()
	if err := modest.Charge(32 * mib); err != nil {
		t.Errorf("after the other one has ended: %v", err)
	}
	leaveModest()
	if modest.Try(mib); b.taken.Load() != 0 {
		t.Errorf("%d bytes are held by nobody", b.taken.Load())
	}
}

// TestWaits starts more queries than there are shares. They must wait in turn, and no longer than allowed.
func TestWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(32*mib, "some.key", nil, nil)
		_, leave := enter(t, b)
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := b.Enter(short, "a"); !errors.As(err, new(*FullError)) || short.Err() != nil {
			t.Errorf("a query that waited for half of its time: %v", err)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		if _, _, err := b.Enter(gone, "a"); !errors.Is(err, context.Canceled) {
			t.Errorf("a query whose client is gone: %v", err)
		}
		light, leaveLight := b.Account(t.Context())
		if err := Of(light).Charge(16 * mib); err != nil {
			t.Errorf("a light query beside one that has a share: %v", err)
		}
		leaveLight()
		began := make(chan struct{})
		go func() {
			_, leave := enter(t, b)
			close(began)
			leave()
		}()
		synctest.Wait()
		select {
		case <-began:
			t.Error("two queries have a share, and there is one")
		default:
		}
		leave()
		<-began
	})
}

// TestSteps checks that a step releases its charges, except those made to the query's account.
func TestSteps(t *testing.T) {
	b := New(64*mib, "some.key", nil, nil)
	ctx, leave, err := b.Enter(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	step, done := Step(ctx)
	if !Of(step).Try(20*mib) || !Of(step).Query().Try(10*mib) || Of(ctx).Held() != 30*mib {
		t.Errorf("a step and its query hold %d", Of(ctx).Held())
	}
	done()
	if Of(ctx).Held() != 10*mib {
		t.Errorf("%d are held after the step", Of(ctx).Held())
	}
	leave()
	if b.taken.Load() != 0 {
		t.Errorf("%d bytes are held by nobody", b.taken.Load())
	}
	if a := Of(t.Context()); a.Charge(1<<60) != nil || a.Query() != nil {
		t.Error("without an account something is counted")
	}
	var none *Budget
	if _, leave, err := none.Enter(t.Context(), "a"); err != nil {
		t.Error(err)
	} else {
		leave()
	}
}

// TestNeverBeyond makes many queries charge and release at random. They must never exceed the budget.
func TestNeverBeyond(t *testing.T) {
	seed := testseed.New(t)
	b := New(80*mib, "some.key", nil, nil)
	var wg sync.WaitGroup
	for query := range uint64(20) {
		wg.Go(func() {
			ctx, leave, err := b.Enter(context.Background(), "a")
			if err != nil {
				t.Error(err)
				return
			}
			defer leave()
			rnd := rand.New(rand.NewPCG(seed, query))
			for range 200 {
				n := rnd.Int64N(32 * mib)
				step, done := Step(ctx)
				if Of(step).Try(n) && n%2 == 0 {
					Of(step).Release(n / 2)
				}
				if held := b.taken.Load(); held > b.pool {
					t.Errorf("%d bytes of %d are held", held, b.max)
				}
				done()
			}
		})
	}
	wg.Wait()
	if b.taken.Load() != 0 {
		t.Errorf("%d bytes are held by nobody", b.taken.Load())
	}
}

// TestParts makes two queries hold the same part. It must be charged once, until both release it.
func TestParts(t *testing.T) {
	b := New(64*mib, "some.key", nil, nil)
	first, leaveFirst := enter(t, b)
	second, leaveSecond := enter(t, b)
	if _, ok := first.Part("index"); ok {
		t.Fatal("a part that nobody holds")
	}
	if err := first.HoldPart("index", 7, 20*mib); err != nil {
		t.Fatal(err)
	}
	if err := first.HoldPart("index", 7, 20*mib); err != nil || first.Held() != 20*mib {
		t.Errorf("%v; the same part twice: %d bytes", err, first.Held())
	}
	if v, ok := second.Part("index"); !ok || v != 7 || second.Held() != 0 {
		t.Errorf("another query finds %v, and holds %d bytes", v, second.Held())
	}
	leaveFirst()
	if second.Held() != 20*mib {
		t.Errorf("the query that is left holds %d bytes", second.Held())
	}
	second.ReleaseParts(func(key any) bool { return key == "index" })
	if _, ok := second.Part("index"); ok || second.Held() != 0 {
		t.Errorf("%d bytes are held of what was let go", second.Held())
	}
	leaveSecond()
	if b.taken.Load() != 0 {
		t.Errorf("%d bytes are held by nobody", b.taken.Load())
	}
}

// TestUnused lends queries half of what the other parts of the process do not use.
func TestUnused(t *testing.T) {
	unused := int64(20 * mib)
	a, leave := enter(t, New(32*mib, "some.key", func() int64 { return unused }, nil))
	defer leave()
	if !a.Try(42*mib) || a.Try(1) {
		t.Errorf("%d bytes are held", a.Held())
	}
	unused = 0
	if a.Release(20 * mib); a.Try(11 * mib) {
		t.Error("what was lent is needed, and was lent again")
	}
}
