package conf

import (
	"strings"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/spelling"
)

// nearest suggests a key for an unknown one. It prefers a similar name in the same section, then the same
// name in another section, then any similar key. It returns "" if none is close.
func nearest(key string, fields []setting.Field) string {
	section, name := key[:strings.LastIndexByte(key, '.')+1], key[strings.LastIndexByte(key, '.')+1:]
	best, least := "", max(len(name)/3+1, 2)
	for i := range fields {
		f := &fields[i]
		if f.Key == section+f.Name() {
			d := spelling.Distance(name, f.Name(), least)
			if len(name) > 3 && (strings.HasPrefix(f.Name(), name) || strings.HasPrefix(name, f.Name())) {
				d = min(d, 1)
			}
			if d < least {
				best, least = f.Key, d
			}
		}
	}
	if best != "" {
		return best
	}
	least = 1 << 10
	for i := range fields {
		if f := &fields[i]; f.Name() == name {
			if d := spelling.Distance(key, f.Key, least); d < least {
				best, least = f.Key, d
			}
		}
	}
	if best != "" {
		return best
	}
	least = len(key)/4 + 1
	for i := range fields {
		if d := spelling.Distance(key, fields[i].Key, least); d < least {
			best, least = fields[i].Key, d
		}
	}
	return best
}
