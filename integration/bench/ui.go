package main

import (
	"fmt"
	"io"
	"os/exec"
)

// uiPart measures the web UI in a browser. The script builds and starts its own server from this tree.
func uiPart(l *lab, out io.Writer) error {
	cmd := exec.CommandContext(l.Ctx, "node", "integration/ui/bench.mjs")
	cmd.Stdout, cmd.Stderr = out, l.Log
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w (it runs at the root of the repository, and needs what make test-ui installs)", err)
	}
	return nil
}
