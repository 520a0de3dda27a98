// Package porttest has addresses for tests in which somebody does not answer.
package porttest

import (
	"fmt"
	"sync"
	"syscall"
	"testing"
)

// Closed returns an address that refuses connections. Nobody else on the machine gets the
// port before it is freed, which the end of the test does too.
func Closed(t testing.TB) (addr string, free func()) {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	free = sync.OnceFunc(func() { _ = syscall.Close(fd) })
	t.Cleanup(free)
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	at, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("127.0.0.1:%d", at.(*syscall.SockaddrInet4).Port), free
}
