package compactor

import (
	"bytes"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// sizeLab adds a block to each of its tenants every half hour, on a simulated disk.
type sizeLab struct {
	*lab
	c     *Compactor
	log   bytes.Buffer
	ids   []tenant.ID
	block int64 // the size of a typical block
	disk  int64
	other int64 // the size of other files on it
}

func newSizeLab(t *testing.T, ids []tenant.ID, change func(*sizeLab, *Config)) *sizeLab {
	probe, _ := newMemoryLab(t, 1)
	probe.add("probe", 1)
	l := &sizeLab{ids: ids, block: int64(probe.blocks("probe")[0].Bytes())}
	l.lab, _ = newMemoryLab(t, 1)
	cfg := DefaultConfig()
	change(l, &cfg)
	l.c = l.compactor(cfg)
	l.c.env.Logger = slog.New(slog.NewTextHandler(&l.log, nil))
	if l.disk > 0 {
		l.c.env.Disk = func() (Disk, error) { return Disk{Used: l.used(), Free: l.disk - l.used()}, nil }
	}
	return l
}

func (l *sizeLab) used() int64 {
	n := l.other
	if err := l.store.List(l.t.Context(), "", func(o backend.Object) error { n += o.Size; return nil }); err != nil {
		l.t.Fatal(err)
	}
	return n
}

// run goes on for some hours, without merges, and calls check after each pass.
func (l *sizeLab) run(hours int, check func()) {
	l.t.Helper()
	for step := range 6 * hours {
		for _, id := range l.ids {
			if step%3 == 0 {
				l.add(id, 1)
			}
		}
		if err := l.c.retireAll(l.t.Context()); err != nil {
			l.t.Fatal(err)
		}
		check()
		l.now = l.now.Add(10 * time.Minute)
	}
}

// kept returns the bytes of a tenant's blocks, and the age of the oldest. It checks that no younger block
// is missing.
func (l *sizeLab) kept(id tenant.ID) (bytes int64, age time.Duration) {
	l.t.Helper()
	var all []int64
	for _, e := range l.blocks(id) {
		all = append(all, e.Committed)
		bytes += int64(e.Bytes())
	}
	slices.Sort(all)
	all = slices.Compact(all)
	for i := range all[1:] {
		if gap := time.Duration(all[i+1] - all[i]); gap != 30*time.Minute {
			l.t.Fatalf("tenant %s has a gap of %v", id, gap)
		}
	}
	return bytes, l.now.Sub(time.Unix(0, all[0]))
}

func TestRetentionByBytes(t *testing.T) {
	var limit int64
	l := newSizeLab(t, []tenant.ID{"limited", "exempt", "tiny"}, func(l *sizeLab, cfg *Config) {
		limit, cfg.MinRetention = 12*l.block, 2*time.Hour
		cfg.RetentionBytes, cfg.TenantRetentionBytes = setting.SizeLimit(limit), map[string]setting.SizeLimit{"exempt": 0, "tiny": 1}
	})
	l.run(20, func() {
		if bytes, _ := l.kept("limited"); bytes > limit {
			t.Fatalf("%d bytes are kept, with a limit of %d", bytes, limit)
		}
	})
	bytes, age := l.kept("limited")
	if got := testutil.ToFloat64(l.c.env.Metrics.Retention.WithLabelValues("limited")); bytes < limit*2/3 || got != (age-10*time.Minute).Seconds() {
		t.Errorf("%d of %d bytes are kept for %v, and the metric says %v s", bytes, limit, age, got)
	}
	if _, age := l.kept("exempt"); age != 20*time.Hour {
		t.Errorf("a tenant without a limit keeps %v", age)
	}
	if _, age := l.kept("tiny"); age < 2*time.Hour || age > 150*time.Minute || testutil.ToFloat64(l.c.env.Metrics.Excess.WithLabelValues("tiny")) == 0 {
		t.Errorf("a tenant that exceeds its limit keeps %v, want the minimum retention and an excess", age)
	}
	if n := strings.Count(l.log.String(), "lower compactor.min_retention"); n != 1 {
		t.Errorf("%d warnings, want one:\n%s", n, &l.log)
	}
}

func TestRetentionByDisk(t *testing.T) {
	l := newSizeLab(t, []tenant.ID{"a", "b"}, func(l *sizeLab, cfg *Config) { l.disk, cfg.RetentionDiskPercent = 80*l.block, 70 })
	l.run(30, func() {
		if used := l.used(); used > l.disk*75/100 {
			t.Fatalf("%d of %d bytes are used", used, l.disk)
		}
	})
	_, a := l.kept("a")
	_, b := l.kept("b")
	if used := l.used(); used < l.disk*55/100 || (a-b).Abs() > 30*time.Minute || a > 25*time.Hour || strings.Contains(l.log.String(), "level=WARN") {
		t.Errorf("%d of %d bytes are used, for %v and %v:\n%s", used, l.disk, a, b, &l.log)
	}

	// Expiring the blocks of a pinned tenant would lose them and free nothing.
	if err := l.commit("a", manifest.AddPin{Name: "backup"}); err != nil {
		t.Fatal(err)
	}
	l.run(3, func() {})
	if _, age := l.kept("a"); age != a+3*time.Hour {
		t.Errorf("the pinned tenant keeps %v, after %v three hours ago", age, a)
	}
}

// TestOtherFilesExceedDiskLimit fills the disk with other files, so that no deletion can reach the limit.
func TestOtherFilesExceedDiskLimit(t *testing.T) {
	l := newSizeLab(t, []tenant.ID{"a", "b"}, func(l *sizeLab, cfg *Config) { l.disk, cfg.RetentionDiskPercent = 1000*l.block, 70 })
	size := func() int64 {
		a, _ := l.kept("a")
		b, _ := l.kept("b")
		return a + b
	}
	excess := func() int64 { return int64(testutil.ToFloat64(l.c.env.Metrics.OthersExcess.WithLabelValues())) }
	l.run(5, func() {})
	before := size()
	l.other = l.disk * 80 / 100
	l.run(12, func() {
		if now := size(); now < before || now > before+6*l.block {
			t.Fatalf("the blocks have %d bytes, and had %d", now, before)
		}
	})
	if n := strings.Count(l.log.String(), "level=WARN"); n != 1 || excess() < l.disk/10 || excess() > l.disk/9 {
		t.Errorf("%d warnings, and an excess of %d of %d bytes:\n%s", n, excess(), l.disk, &l.log)
	}

	l.other = 0
	if l.run(5, func() {}); size() < before*3/2 || excess() != 0 {
		t.Errorf("without the other files, the blocks grow from %d to %d bytes, and the excess is %d", before, size(), excess())
	}
	l.other = l.disk*70/100 - 15*l.block
	if l.run(2, func() {}); size() > 15*l.block {
		t.Errorf("%d bytes are kept, although deleting can reach the limit", size())
	}
}

// TestLimitWithoutUnit checks that such a limit deletes nothing, and that the general one does not replace it.
func TestLimitWithoutUnit(t *testing.T) {
	slip, _ := setting.ParseSizeLimit("500")
	for general, ignored := range map[setting.SizeLimit]int{slip: 2, 1: 1} {
		l := newSizeLab(t, []tenant.ID{"own", "other"}, func(_ *sizeLab, cfg *Config) {
			cfg.RetentionBytes, cfg.TenantRetentionBytes = general, map[string]setting.SizeLimit{"own": slip}
		})
		l.run(3, func() {})
		_, own := l.kept("own")
		_, other := l.kept("other")
		if own != 3*time.Hour || (other == 3*time.Hour) != general.LacksUnit() || len(l.c.env.Config.IgnoredLimits()) != ignored {
			t.Errorf("a general limit of %s: the tenants keep %v and %v; ignored: %v", general, own, other, l.c.env.Config.IgnoredLimits())
		}
	}
}

func TestDiskForecast(t *testing.T) {
	for retention, warns := range map[time.Duration]bool{0: true, 14 * 24 * time.Hour: true, 4 * time.Hour: false} {
		l := newSizeLab(t, []tenant.ID{"a"}, func(l *sizeLab, cfg *Config) { l.disk, cfg.Retention = 40*l.block, retention })
		l.run(8, func() {})
		seconds := testutil.ToFloat64(l.c.env.Metrics.DiskFull.WithLabelValues())
		if strings.Contains(l.log.String(), "set compactor.retention_disk_percent") != warns || (seconds < 86400) != warns {
			t.Errorf("retention %v: full in %v s:\n%s", retention, seconds, &l.log)
		}
		if want := float64(l.disk-l.used()) / float64(l.used()) * 8 * 3600; warns && math.Abs(seconds/want-1) > 0.3 {
			t.Errorf("retention %v: full in %v s, want about %v", retention, seconds, want)
		}
		if _, age := l.kept("a"); warns && age != 8*time.Hour {
			t.Errorf("retention %v: only %v are kept, though no limit is set", retention, age)
		}
	}
}
