package distributor

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	spans, bytes         *prometheus.CounterVec // of accepted requests
	dropped              *prometheus.CounterVec // permanently rejected spans
	throttled            *prometheus.CounterVec // requests refused with a retryable error
	records, recordBytes *prometheus.CounterVec // the same four for log records
	recordsDropped       *prometheus.CounterVec
	recordsThrottled     *prometheus.CounterVec
	recordsWithoutLevel  *prometheus.CounterVec
	requests, packets    *prometheus.CounterVec
	misdirected          *prometheus.CounterVec
	unread               *prometheus.CounterVec // fields of stored spans that were not understood
	attributes           *prometheus.CounterVec
	usedSpans, usedBytes *prometheus.CounterVec
	panics               prometheus.Counter
	inFlight, waiting    prometheus.Gauge
	budget, writable     prometheus.Gauge
	seconds              prometheus.Histogram
	requestSeconds       *prometheus.HistogramVec
}

// newMetrics makes and registers the metrics. reg may be nil.
func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: "clew_distributor_" + name, Help: help}, labels)
	}
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: "clew_distributor_" + name, Help: help})
	}
	m := &metrics{
		spans:       counter("spans_total", "Spans accepted and durable.", "tenant"),
		bytes:       counter("bytes_total", "Bytes of accepted requests, decompressed.", "tenant"),
		dropped:     counter("spans_rejected_total", "Spans rejected permanently, by reason.", "tenant", "reason"),
		unread:      counter("fields_unread_total", "Fields of accepted spans that Clew could not interpret, by reason.", "tenant", "reason"),
		throttled:   counter("requests_refused_total", "Requests that the client should retry, by reason.", "tenant", "reason"),
		requests:    counter("requests_total", "Requests by receiver (door) and outcome.", "door", "code"),
		attributes:  counter("attributes_changed_total", "Attributes changed by a tenant's limits, by action (dropped, hashed, cut).", "tenant", "action"),
		usedSpans:   counter("usage_spans_total", "Spans of accepted requests, by the value of the resource attribute that limits.ingest.usage_attribute names.", "tenant", "attribute", "value"),
		usedBytes:   counter("usage_bytes_total", "Bytes of accepted requests, by the value of the resource attribute that limits.ingest.usage_attribute names.", "tenant", "attribute", "value"),
		packets:     counter("packets_lost_total", "UDP packets from Jaeger clients that were dropped, by reason.", "door", "reason"),
		misdirected: counter("requests_misdirected_total", "Misdirected requests, by receiver (door) and kind: wrong path, wrong protocol, a signal other than traces, or JSON that is not OTLP.", "door", "what"),
		panics:      f.NewCounter(prometheus.CounterOpts{Name: "clew_distributor_panics_total", Help: "Requests that caused a panic."}),
		inFlight:    gauge("in_flight_bytes", "Bytes of requests being pushed."),
		waiting:     gauge("waiting_requests", "Requests that are waiting for memory under distributor.max_in_flight_bytes."),
		budget:      gauge("in_flight_limit_bytes", "Memory budget for requests in flight (distributor.max_in_flight_bytes)."),
		writable:    gauge("writable", "Whether spans can be written: 0 after 5 s in which every push failed, or too few ingesters took spans. /ready and Clew's log say why."),
		requestSeconds: f.NewHistogramVec(prometheus.HistogramOpts{Name: "clew_distributor_request_seconds", Help: "Time to receive and answer a request, by receiver (door).",
			Buckets: prometheus.ExponentialBuckets(0.001, 2, 14)}, []string{"door"}),
		seconds: f.NewHistogram(prometheus.HistogramOpts{Name: "clew_distributor_push_seconds", Help: "Time from receiving a request until its spans are durable.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 15)}),

		records:          counter("log_records_total", "Log records accepted and durable.", "tenant"),
		recordBytes:      counter("log_bytes_total", "Bytes of the log records that were kept, uncompressed.", "tenant"),
		recordsDropped:   counter("log_records_rejected_total", "Log records that were not kept, by reason.", "tenant", "reason"),
		recordsThrottled: counter("log_requests_refused_total", "Requests with log records that the client should retry, by reason.", "tenant", "reason"),

		recordsWithoutLevel: counter("log_records_without_level_total", "Log records of traces that had no level that Clew could read, other than exceptions and messages of language models.", "tenant"),
	}
	m.writable.Set(1)
	return m
}

// answered counts a request by its response code.
func (m *metrics) answered(receiver, code string, took time.Duration) {
	m.requests.WithLabelValues(receiver, code).Inc()
	m.requestSeconds.WithLabelValues(receiver).Observe(took.Seconds())
}
