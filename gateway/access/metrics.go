package access

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	requests *prometheus.CounterVec
	refused  *prometheus.CounterVec
	reloads  *prometheus.CounterVec
	renewals *prometheus.CounterVec
	logins   *prometheus.CounterVec
	stale    prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		requests: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_gateway_requests_total", Help: "Authorized requests, by tenant, route and authentication method."}, []string{"tenant", "route", "by"}),
		refused:  f.NewCounterVec(prometheus.CounterOpts{Name: "clew_gateway_refused_total", Help: "Refused requests, by tenant (empty if unknown) and reason: route, tenant, credentials, login, denied, rate, away."}, []string{"tenant", "reason"}),
		reloads:  f.NewCounterVec(prometheus.CounterOpts{Name: "clew_gateway_reloads_total", Help: "Reloads of changed tenants and RBAC files, by outcome: ok, error."}, []string{"outcome"}),
		renewals: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_gateway_renewals_total", Help: "Browser sessions that this gateway asked an issuer to renew, by outcome: renewed, refused (the user must log in again), away (the issuer was unavailable)."}, []string{"outcome"}),
		logins:   f.NewCounterVec(prometheus.CounterOpts{Name: "clew_gateway_logins_total", Help: "Browser logins, by tenant, authentication method and outcome: ok, failed."}, []string{"tenant", "by", "outcome"}),
		stale:    f.NewGauge(prometheus.GaugeOpts{Name: "clew_gateway_stale_files", Help: "1 if the tenants or RBAC file failed to load, so the last valid version stays in effect."}),
	}
}
