// Command server is an S3 server for tests and for trying Clew, based on versitygw's posix backend. It
// prints its address when it is ready. It exits when its standard input closes, so it never outlives its
// parent.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"time"

	"github.com/versity/versitygw/backend/meta"
	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/embedgw"
)

func main() {
	dir := flag.String("dir", "", "folder of the data, which must be there; empty: one that is removed at the end")
	listen := flag.String("listen", "", "address; empty: any free port of 127.0.0.1")
	access := flag.String("access-key", "clew", "access key")
	secret := flag.String("secret-key", "clew-secret", "secret key")
	flag.Parse()
	// The server shares the CPU with the code under test, so trade memory for CPU time.
	debug.SetGCPercent(400)
	out := os.Stdout
	os.Stdout, _ = os.Open(os.DevNull) // discard versitygw's own output
	if err := run(out, *dir, *listen, *access, *secret); err != nil {
		log.Fatal(err)
	}
}

func run(out io.Writer, dir, listen, access, secret string) error {
	if dir == "" {
		tmp, err := os.MkdirTemp("", "clew-s3-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(tmp)
		dir = tmp
	}
	if err := (meta.XattrMeta{}).Test(dir); err != nil {
		return fmt.Errorf("%s: the file system needs extended attributes: %w", dir, err)
	}
	be, err := posix.New(dir, meta.XattrMeta{}, posix.PosixOpts{CopyObjectThreshold: 5 << 30, Concurrency: 1000})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	for attempt := 0; ; attempt++ {
		addr := listen
		if addr == "" {
			if addr, err = freePort(); err != nil {
				return err
			}
		}
		go announce(ctx, out, addr)
		err = embedgw.RunVersityGW(ctx, be, &embedgw.Config{
			RootUserAccess: access, RootUserSecret: secret, Ports: []string{addr}, HealthPath: "/healthz",
			MaxConnections: 10000, MaxRequests: 10000, MultipartMaxParts: 10000, KeepAlive: true, Quiet: true,
		})
		if err == nil || listen != "" || attempt == 5 {
			return err
		}
		log.Printf("%s: %v; trying another port", addr, err)
	}
}

// freePort returns an address that was free a moment ago.
func freePort() (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// announce prints the address when the server answers there.
func announce(ctx context.Context, out io.Writer, addr string) {
	for ctx.Err() == nil {
		if res, err := http.Get("http://" + addr + "/healthz"); err == nil {
			res.Body.Close()
			if res.StatusCode == http.StatusOK && res.Header.Get("Server") == "VERSITYGW" {
				fmt.Fprintln(out, addr)
				return
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}
