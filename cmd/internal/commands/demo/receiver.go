package demo

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"
)

const receiversFile = `receivers:
  - name: demo
    webhook: {url: "http://%s/"}
routes:
  - receivers: [demo]
`

// startReceiver starts a webhook on the loopback interface that discards its messages, and writes a receivers file
// that sends all alerts to it. Without a receiver there would be nothing to test or to mute.
func startReceiver(file string) (io.Closer, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("opening a port for the demo's receiver: %w", err)
	}
	err = os.WriteFile(file, fmt.Appendf(nil, receiversFile, listener.Addr()), 0o600)
	if err != nil {
		_ = listener.Close()
		return nil, err
	}
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }() // the Alerts page shows a receiver that fails
	return server, nil
}
