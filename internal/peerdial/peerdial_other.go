//go:build !linux

package peerdial

import "syscall"

// limitRetransmission leaves the limit to the system.
func limitRetransmission(string, string, syscall.RawConn) error { return nil }
