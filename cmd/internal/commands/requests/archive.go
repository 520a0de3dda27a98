package requests

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/user"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/commands/strictflags"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/trace"
)

const archivePath = "/api/clew/archive"

// archiveAnswer is the part of the API's response that the commands use.
type archiveAnswer struct {
	Traces     []archive.Entry `json:"traces"`
	Incomplete string          `json:"incomplete,omitempty"`
}

// NewArchiveCommand returns clew archive.
func NewArchiveCommand() *cobra.Command {
	var api apiFlags
	var by, reason string
	cmd := &cobra.Command{
		Use: "archive TRACE-ID...", Short: "Keep traces beyond their retention, list them, or release them",
		Long: `Archive traces on a running Clew. An archived trace can be opened by its ID until
it is released or deleted, whatever the retention is. Spans that arrive later are
kept too. Searches and metrics include it only until its retention ends.

Archiving a trace again replaces its reason, if one is given.`,
		Example: `  clew archive 4bf92f3577b34da6a3ce929d0e0e4736 --reason "incident 42: double charge"
  clew archive list
  clew archive release 4bf92f3577b34da6a3ce929d0e0e4736`,
		Args: func(_ *cobra.Command, args []string) error {
			_, err := parseTraceIDs(withoutAdd(args))
			return err
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return eachTraceID(withoutAdd(args), func(id string) error {
				var a archiveAnswer
				if err := api.call(cmd.Context(), http.MethodPut, archivePath+"/"+id, map[string]string{"by": orLoginName(by), "reason": reason}, &a); err != nil {
					return err
				}
				for _, e := range a.Traces {
					fmt.Fprintf(cmd.OutOrStdout(), "archived %s: %s\n", e.TraceID, plural.Of(e.Spans, "span"))
				}
				if a.Incomplete != "" {
					fmt.Fprintf(cmd.ErrOrStderr(), "clew: %s: %s; spans that can be read later are added to the archive\n", id, a.Incomplete)
				}
				return nil
			})
		},
	}
	api.register(cmd.Flags())
	cmd.Flags().StringVar(&reason, "reason", "", "why the traces are kept, in up to 500 characters")
	const byHelp = "who is asking (default: your login name); a gateway replaces it with the authenticated user"
	cmd.Flags().StringVar(&by, "by", "", byHelp)
	var checkFlags func() error
	release := &cobra.Command{
		Use: "release TRACE-ID...", Short: "Remove traces from the archive", SuggestFor: []string{"remove", "delete", "rm"},
		Long:    "Remove traces from the archive. A trace whose retention has ended is then gone for\ngood. Any other stays until its retention ends.",
		Example: "  clew archive release 4bf92f3577b34da6a3ce929d0e0e4736",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkFlags(); err != nil {
				return err
			}
			return eachTraceID(args, func(id string) error {
				err := api.call(cmd.Context(), http.MethodDelete, archivePath+"/"+id+"?by="+url.QueryEscape(orLoginName(by)), nil, new(archiveAnswer))
				if err == nil {
					fmt.Fprintln(cmd.OutOrStdout(), "released", id)
				}
				return err
			})
		},
	}
	release.Flags().StringVar(&by, "by", "", byHelp)
	api.register(release.Flags())
	checkFlags = strictflags.Watch(release.Flags(), "tenant")
	cmd.AddCommand(newArchiveListCommand(&api), release)
	return cmd
}

func newArchiveListCommand(api *apiFlags) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "list", Short: "List the archived traces, with who archived them and why", Args: cobra.NoArgs,
		Long:    "List a tenant's archived traces, the most recently archived first.",
		Example: "  clew archive list --tenant shop --output json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var a archiveAnswer
			if err := api.call(cmd.Context(), http.MethodGet, archivePath, nil, &a); err != nil {
				return err
			}
			if output == "json" {
				return json.NewEncoder(terminal.JSON(cmd.OutOrStdout())).Encode(a)
			}
			return printArchive(cmd.OutOrStdout(), a.Traces)
		},
	}
	api.register(cmd.Flags())
	sharedflags.Output(cmd.Flags(), &output)
	return cmd
}

func printArchive(out io.Writer, entries []archive.Entry) error {
	if len(entries) == 0 {
		_, err := fmt.Fprintln(out, "the archive is empty")
		return err
	}
	cell := func(s string) string { return cmp.Or(strings.TrimSpace(terminal.Safe(s)), "-") }
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "TRACE\tROOT\tSPANS\tARCHIVED\tBY\tREASON")
	for _, e := range entries {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t%s\n", e.TraceID, cell(e.Service+" "+e.Name), e.Spans, time.UnixMilli(e.At).UTC().Format(time.RFC3339), cell(e.By), cell(e.Reason))
	}
	return w.Flush()
}

// withoutAdd drops the subcommand that people expect, which would parse as an ID.
func withoutAdd(args []string) []string {
	if len(args) > 0 && args[0] == "add" {
		return args[1:]
	}
	return args
}

// parseTraceIDs returns the trace IDs in the arguments, which may be lists.
func parseTraceIDs(args []string) ([]string, error) {
	texts := strings.FieldsFunc(strings.Join(args, " "), func(r rune) bool { return unicode.IsSpace(r) || r == ',' || r == ';' })
	for i, text := range texts {
		id, err := trace.ParseID(strings.ReplaceAll(text, "-", ""))
		if err != nil {
			return nil, fmt.Errorf("%.80q is not a trace ID, which has 1 to 32 hexadecimal digits", text)
		}
		texts[i] = id.String()
	}
	return texts, nil
}

// eachTraceID calls do with each trace ID in the arguments. It validates all IDs first, and goes on after an error
// of do.
func eachTraceID(args []string, do func(id string) error) error {
	texts, err := parseTraceIDs(args)
	if err != nil {
		return err
	}
	if len(texts) == 0 {
		return errors.New("name at least one trace ID: see clew archive --help")
	}
	var errs []error
	for _, id := range texts {
		if err := do(id); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", id, err))
		}
	}
	return errors.Join(errs...)
}

func orLoginName(name string) string {
	if u, err := user.Current(); name == "" && err == nil {
		return u.Username
	}
	return name
}
