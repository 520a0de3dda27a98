// Package setting lets programs outside Clew name the argument of NewMemory in querier/traceql. Clew itself
// imports internal/setting.
package setting

import "github.com/clewtrace/clew/internal/setting"

// Bytes is a size in bytes.
type Bytes = setting.Bytes

// ParseBytes reads a size such as 64MiB.
func ParseBytes(s string) (Bytes, error) { return setting.ParseBytes(s) }
