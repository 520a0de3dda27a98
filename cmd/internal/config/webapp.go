package config

import (
	"log/slog"
	"net/http"

	"github.com/clewtrace/clew/frontend/jaegerui"
	"github.com/clewtrace/clew/frontend/ui"
)

// WebApp returns the handler of the Jaeger port. It serves the API under /api/, and either Clew's UI or
// the configured stock Jaeger UI.
func (c *Config) WebApp(api http.Handler, version string, log *slog.Logger) (http.Handler, error) {
	if c.UI.Path == "" {
		o := ui.Options{API: api, BasePath: c.UI.BasePath, Version: version, OTLPGRPC: c.Ports.OTLPGRPC, OTLPHTTP: c.Ports.OTLPHTTP}
		return ui.Handler(o), nil
	}
	log.Info("serving a stock Jaeger UI", "path", c.UI.Path, "config_file", c.UI.ConfigFile)
	return jaegerui.New(jaegerui.Options{Dir: c.UI.Path, ConfigFile: c.UI.ConfigFile, BasePath: c.UI.BasePath, API: api, Version: version, Logger: log})
}
