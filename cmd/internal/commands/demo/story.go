package demo

import (
	"fmt"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
)

// The times of the story, before the demo's start.
const (
	history      = 3 * time.Hour
	outageFrom   = 130 * time.Minute
	outageUntil  = 110 * time.Minute
	goodRelease  = 50 * time.Minute
	badRelease   = 35 * time.Minute
	slowDatabase = 20 * time.Minute
)

const (
	badVersion = "1.13.0"
	// loggedException is that of the bad release. The spans do not record it: only the log explains their failure.
	loggedException = "Shop.Cart.CurrencyMismatchException"
)

// story is what has happened to the shop by the time now.
type story struct{ now time.Time }

// environments returns the traffic of each environment, except for its period.
func (s story) environments() []loadgen.Config {
	ago := func(d time.Duration) time.Time { return s.now.Add(-d) }
	production := loadgen.Config{
		Fleet: loadgen.SmallShop, Users: 200, SpansPerRequest: 1000,
		Environment: "production", Seed: 1, SpansPerSecond: 36, Assistant: true,
	}
	staging := production
	staging.Environment, staging.Seed, staging.SpansPerSecond, staging.Assistant = "staging", 2, 4, false
	production.Faults = []loadgen.Fault{
		{
			Kind: loadgen.Errors, Service: "reviews", Dependency: "pg-reviews", Share: 0.9, From: ago(outageFrom), Until: ago(outageUntil),
			Exception: "psycopg2.OperationalError", Message: "FATAL: sorry, too many clients already",
		},
		{Kind: loadgen.Deploy, Service: "pricing", Version: "2.21.0", Pods: 10, From: ago(goodRelease)},
		{
			Kind: loadgen.Errors, Service: "cart", Operation: "AddItem", Version: badVersion, Share: 0.6, From: ago(badRelease),
			Exception: loggedException, Message: "cannot add an item priced in EUR to a cart in USD",
		},
		{Kind: loadgen.Slow, Service: "catalog", Dependency: "pg-catalog", Operation: "SELECT product_list", Factor: 60, From: ago(slowDatabase)},
	}
	return []loadgen.Config{production, staging}
}

// guide says what there is to find in the UI at a URL.
func (s story) guide(ui string) string {
	clock := func(ago time.Duration) string { return s.now.Add(-ago).Format("15:04") }
	return fmt.Sprintf(`
The shop is ready. Some things to find out:

  Why has GET /c/{page} been slow since %s?
  What happened from %s to %s?
  Which requests of customer.id=c-007 failed, and what did the failing span log?
  Is the new version of cart worse? Ask in a second terminal too:
    clew check --service cart --version %s --url %s

`, clock(slowDatabase), clock(outageFrom), clock(outageUntil), badVersion, ui)
}
