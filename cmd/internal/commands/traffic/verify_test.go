package traffic

import (
	"io"
	"strings"
	"testing"
)

func TestVerifyOffersNoJSON(t *testing.T) {
	cmd := NewVerifyCommand()
	if help := cmd.Flags().FlagUsages(); strings.Contains(help, "http/json") {
		t.Errorf("the help offers it:\n%s", help)
	}
	cmd.SetArgs([]string{"--protocol", "http/json"})
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	err := cmd.ExecuteContext(t.Context())
	if err == nil || !strings.Contains(err.Error(), "use grpc or http/protobuf") {
		t.Errorf("the error is %v", err)
	}
}
