// Package verify writes traces over OTLP, reads them back through each kind of query in Tempo's API, and
// compares the results. A Round is a set of traces that are written together. It is derived from a seed
// and a time, so it can be checked again much later without storing its traces.
package verify
