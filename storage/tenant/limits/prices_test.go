package limits

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestPricesAreReloaded(t *testing.T) {
	cfg := DefaultConfig()
	cfg.PricesFile = filepath.Join(t.TempDir(), "prices.yaml")
	if _, err := New(cfg, Options{}); err == nil || !strings.Contains(err.Error(), "limits.prices_file") {
		t.Errorf("without the file: %v", err)
	}
	write := func(text string) {
		if err := os.WriteFile(cfg.PricesFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("currency: EUR")
	synctest.Test(t, func(t *testing.T) {
		s, err := New(cfg, Options{})
		if err != nil {
			t.Fatal(err)
		}
		go s.Run(t.Context())
		time.Sleep(cfg.Reload / 2)
		for _, step := range [][2]string{{"currency: [", "EUR"}, {"currency: CHF", "CHF"}} {
			write(step[0])
			time.Sleep(cfg.Reload)
			if got := s.Prices().Currency(); got != step[1] {
				t.Errorf("after %q the currency is %s, want %s", step[0], got, step[1])
			}
		}
	})
}
