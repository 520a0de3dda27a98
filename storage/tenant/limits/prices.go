package limits

import (
	"bytes"
	"fmt"
	"os"

	"github.com/clewtrace/clew/storage/tenant/prices"
)

// priceFile is the last valid version of limits.prices_file.
type priceFile struct {
	text []byte
	list *prices.List
}

// Prices returns the prices of language models, which all tenants share. It is nil without
// limits.prices_file.
func (s *Source) Prices() *prices.List {
	if s == nil || s.cfg.PricesFile == "" {
		return nil
	}
	return s.prices.Load().list
}

// readPrices applies the price list if it has changed and is entirely valid.
func (s *Source) readPrices() (changed bool, err error) {
	if s.cfg.PricesFile == "" {
		return false, nil
	}
	text, err := os.ReadFile(s.cfg.PricesFile)
	if err != nil {
		return false, fmt.Errorf("limits.prices_file: %w", err)
	}
	if old := s.prices.Load(); old != nil && bytes.Equal(old.text, text) {
		return false, nil
	}
	list, err := prices.Parse(text)
	if err != nil {
		return false, fmt.Errorf("limits.prices_file: %s: %w", s.cfg.PricesFile, err)
	}
	s.prices.Store(&priceFile{text, list})
	s.opts.Logger.Info("prices read", "file", s.cfg.PricesFile)
	return true, nil
}
