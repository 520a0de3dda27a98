//go:build !linux

package host

import "os"

func dataSync(f *os.File) error { return f.Sync() }
