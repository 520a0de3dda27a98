// Package traceql defines the TraceQL query language: its parser, its type checks, and the types of
// requests and answers. It does not read spans.
//
// The language is the TraceQL of Grafana Tempo 3.1, as Tempo documents it, plus a few extensions.
// docs/traceql.md describes both.
package traceql
