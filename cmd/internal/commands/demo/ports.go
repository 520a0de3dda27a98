package demo

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/clewtrace/clew/cmd/internal/config"
)

// freePorts opens only the ports that Clew cannot do without, wherever the system has room.
func freePorts() config.Ports {
	const off = -1
	return config.Ports{
		JaegerHTTP: off, JaegerGRPC: off, JaegerCompact: off, JaegerBinary: off, Zipkin: off,
		SamplingHTTP: off, SamplingGRPC: off, JaegerQueryGRPC: off, JaegerStorage: off, Metrics: off,
	}
}

// mainPorts returns the ports that the demo opens by default.
func mainPorts(p *config.Ports) []*int { return []*int{&p.Jaeger, &p.OTLPGRPC, &p.OTLPHTTP, &p.Tempo} }

// available replaces each main port that is in use by a free one.
func available(host string, wanted config.Ports) config.Ports {
	for _, port := range mainPorts(&wanted) {
		if *port > 0 && (tryPort(host, *port) != nil || isShared(*port)) {
			*port = 0
		}
	}
	return wanted
}

// isShared reports whether another program has the port at an address that localhost leads to. macOS lets both
// listen if their addresses differ. The shop's spans could then reach a real Clew, or real spans the demo.
func isShared(port int) bool {
	return slices.ContainsFunc([]string{"", "127.0.0.1", "::1"}, func(host string) bool {
		return errors.Is(tryPort(host, port), syscall.EADDRINUSE)
	})
}

func tryPort(host string, port int) error {
	l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(port)))
	if err != nil {
		return err
	}
	return l.Close()
}

// notes says which of the wanted ports were in use, and what becomes of the user's own spans.
func notes(wanted, got config.Ports) string {
	var busy []string
	for i, port := range mainPorts(&wanted) {
		if *port != *mainPorts(&got)[i] {
			busy = append(busy, strconv.Itoa(*port))
		}
	}
	text := ""
	if len(busy) > 0 {
		text = fmt.Sprintf("The demo took free ports in place of these, which are in use: %s.\n", strings.Join(busy, ", "))
	}
	usual := config.Default().Ports
	if got.OTLPGRPC == usual.OTLPGRPC || got.OTLPHTTP == usual.OTLPHTTP {
		text += "The demo has the usual OTLP port, so programs on this machine may send to it.\n"
	}
	return text + "Ctrl-C stops the demo. All that was sent to it is then thrown away: to keep spans, use clew run.\n"
}
