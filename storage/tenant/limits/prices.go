package limits

import (
	"fmt"

	"github.com/clewtrace/clew/storage/tenant/prices"
)

// Prices returns the prices of language models, which all tenants share. It is nil without
// limits.prices_file.
func (s *Source) Prices() *prices.List {
	if s == nil || s.cfg.PricesFile == "" {
		return nil
	}
	return s.prices.Load()
}

// readPrices applies the price list if it has changed and is entirely valid.
func (s *Source) readPrices() (changed bool, err error) {
	if s.cfg.PricesFile == "" {
		return false, nil
	}
	changed, err = s.prices.ReadFile(s.cfg.PricesFile, prices.Parse)
	if err != nil {
		return false, fmt.Errorf("limits.prices_file: %w", err)
	}
	if changed {
		s.opts.Logger.Info("prices read", "file", s.cfg.PricesFile)
	}
	return changed, nil
}
