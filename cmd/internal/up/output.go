package main

import (
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/clewtrace/clew/internal/terminal"
)

// output prefixes each line with the name of its process, in colour on a terminal.
type output struct {
	mu      sync.Mutex
	to      io.Writer
	width   int
	colours map[string]int // by name; nil disables colours
}

func newOutput(to *os.File, all []*member) *output {
	o := &output{to: to}
	for _, m := range all {
		o.width = max(o.width, len(m.name))
	}
	if terminal.Of(to).Colours {
		o.colours = map[string]int{}
		kinds := map[string]int{"distributor": 32, "ingester": 33, "frontend": 36, "querier": 34, "compactor": 35}
		for _, m := range all {
			o.colours[m.name] = kinds[m.target]
		}
	}
	return o
}

func (o *output) print(name, line string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	prefix := fmt.Sprintf("%-*s |", o.width, name)
	if o.colours != nil {
		prefix = fmt.Sprintf("\x1b[%dm%s\x1b[0m", o.colours[name], prefix)
	}
	fmt.Fprintln(o.to, prefix, line)
}
