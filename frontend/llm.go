package frontend

import (
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/tenant/prices"
)

// LLMConfig bounds the answers about language models.
type LLMConfig struct {
	// MaxSpans is about how many spans of language models one overview reads. With more in its time range, it
	// counts the newest and says so.
	MaxSpans int `yaml:"max_spans" min:"1"`
	// MaxTraces is how many traces of one conversation are shown.
	MaxTraces int `yaml:"max_traces" min:"1" max:"10000"`
	// MaxBytes limits the messages and steps in the answer for one trace or conversation.
	MaxBytes setting.Bytes `yaml:"max_bytes" min:"1KiB"`
}

// Prices returns the price list for language models. It may be nil.
func (f *Frontend) Prices() *prices.List { return f.opts.Limits.Prices() }
