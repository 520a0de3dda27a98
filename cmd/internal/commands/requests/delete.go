package requests

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/user"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"github.com/clewtrace/clew/cmd/internal/commands/sharedflags"
	"github.com/clewtrace/clew/cmd/internal/commands/strictflags"
	"github.com/clewtrace/clew/cmd/internal/status"
	"github.com/clewtrace/clew/frontend/deletions"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/deletion"
)

// deletePatience is how long the command keeps asking a server that does not answer. The deletion goes on without
// the command.
const deletePatience = time.Minute

// deleteFlags is the command line of clew delete.
type deleteFlags struct {
	api                               apiFlags
	traceIDs                          []string
	query                             sharedflags.Query
	within                            sharedflags.Range
	traceIDFile, attribute            string
	reason, output                    string
	all, yes, dryRun, now, awaitPurge bool

	checkFlags  func() error
	in          io.Reader
	out, notice io.Writer // for the result, and for progress and questions
}

// NewDeleteCommand returns clew delete.
func NewDeleteCommand() *cobra.Command {
	var o deleteFlags
	cmd := &cobra.Command{
		Use: "delete", Short: "Delete traces by ID, by a TraceQL query, or all of a tenant", Args: cobra.NoArgs,
		Long: `Delete traces from a running Clew that has deletion.enabled set. This cannot be
undone, so the command first shows what would be deleted and asks for confirmation.

It ends when the traces are in no answer any more, and prints a receipt. Clew then
removes their bytes from all files and objects within deletion.deadline, 24 hours
by default. With --attribute the traces stay, and lose only that attribute.

A query deletes every trace that a search with the same query and time range
finds. Clew keeps only a keyed hash of the query, which may name a secret. Use
--query-file to keep it out of your shell's history too. See docs/delete.md.`,
		Example: `  clew delete --trace-id 4bf92f3577b34da6a3ce929d0e0e4736
  clew delete --query '{ span.user.id = "alice" }' --start now-7d --reason "ticket 4711"
  clew delete --query '{ span.password != nil }' --attribute span.password --now
  clew delete --tenant playground --all --yes
  clew delete list`,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
		PersistentPreRun: func(cmd *cobra.Command, _ []string) {
			o.in, o.out, o.notice = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringArrayVar(&o.traceIDs, "trace-id", nil, "ID of a trace to delete; repeatable, or a list with commas")
	f.StringVar(&o.traceIDFile, "trace-id-file", "", "file with trace IDs, one on each line; - is standard input")
	o.query.Register(f, "TraceQL query that selects the traces to delete")
	o.within.Register(f, "with a query: start of the time range, by default none", "with a query: end of the time range, by default none")
	f.BoolVar(&o.all, "all", false, "delete all traces of the tenant")
	f.StringVar(&o.attribute, "attribute", "", "remove only this attribute from the selected traces, such as span.password")
	f.BoolVar(&o.dryRun, "dry-run", false, "only show what would be deleted")
	f.BoolVarP(&o.yes, "yes", "y", false, "delete without a preview and without asking")
	f.BoolVar(&o.now, "now", false, "remove the bytes as fast as possible, not just within the deadline")
	f.BoolVar(&o.awaitPurge, "wait", false, "wait until the bytes are removed")
	f.StringVar(&o.reason, "reason", "", "text for the receipt, such as a ticket number")
	o.registerCommon(cmd)
	o.checkFlags = strictflags.Watch(f, "trace-id-file", "query", "query-file", "start", "end", "attribute", "dry-run", "tenant", "token", "token-file")
	cmd.AddCommand(o.listCommand(), o.receiptCommand(), o.cancelCommand())
	return cmd
}

func (o *deleteFlags) registerCommon(cmd *cobra.Command) *cobra.Command {
	o.api.register(cmd.Flags())
	sharedflags.Output(cmd.Flags(), &o.output)
	return cmd
}

func (o *deleteFlags) listCommand() *cobra.Command {
	var limit int
	var before string
	cmd := &cobra.Command{
		Use: "list", Short: "List the deletions of a tenant, newest first", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var list deletions.List
			v := url.Values{"limit": {fmt.Sprint(limit)}, "before": {before}}
			if err := o.api.call(cmd.Context(), http.MethodGet, deletions.Path+"?"+v.Encode(), nil, &list); err != nil {
				return err
			}
			return o.print(list, func() { printDeletions(o.out, &list) })
		},
	}
	cmd.Flags().IntVar(&limit, "limit", 100, "largest number of deletions to list")
	cmd.Flags().StringVar(&before, "before", "", "list only deletions older than the one with this ID")
	return o.registerCommon(cmd)
}

func (o *deleteFlags) receiptCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "receipt ID", Aliases: []string{"show", "status"}, Short: "Show the receipt of a deletion", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, method, action := new(deletions.Receipt), http.MethodGet, ""
			if o.now {
				method, action = http.MethodPost, "/now"
			}
			err := o.api.call(cmd.Context(), method, receiptPath(args[0])+action, nil, r)
			if err == nil && o.awaitPurge {
				r, err = o.follow(cmd.Context(), r, deletion.State.Open)
			}
			if err != nil {
				return err
			}
			return o.printReceipt(r)
		},
	}
	cmd.Flags().BoolVar(&o.now, "now", false, "from now on, remove the bytes as fast as possible")
	cmd.Flags().BoolVar(&o.awaitPurge, "wait", false, "wait until the deletion is finished")
	return o.registerCommon(cmd)
}

func (o *deleteFlags) cancelCommand() *cobra.Command {
	return o.registerCommon(&cobra.Command{
		Use: "cancel ID", Short: "Cancel a deletion that is still matching and has hidden nothing", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r := new(deletions.Receipt)
			if err := o.api.call(cmd.Context(), http.MethodPost, receiptPath(args[0])+"/cancel", nil, r); err != nil {
				return err
			}
			return o.printReceipt(r)
		},
	})
}

func receiptPath(id string) string {
	return deletions.Path + "/" + url.PathEscape(strings.TrimSpace(id))
}

func (o *deleteFlags) print(value any, asText func()) error {
	if o.output == "text" {
		asText()
		return nil
	}
	return (&status.View{Data: value}).PrintJSON(o.out)
}

func (o *deleteFlags) printReceipt(r *deletions.Receipt) error {
	return o.print(r, func() { printReceipt(o.out, r) })
}

func (o *deleteFlags) run(cmd *cobra.Command) error {
	ctx := cmd.Context()
	q, err := o.request()
	if err != nil {
		return err
	}
	if o.dryRun || !o.yes {
		preview, err := o.preview(ctx, *q)
		if err != nil {
			return err
		}
		if o.dryRun || q.Query != nil && preview.Matched.Traces == 0 && !preview.Matched.Estimated && !preview.Matched.Rollups {
			return o.print(preview, func() { fmt.Fprintln(o.out, "Nothing was deleted.") })
		}
		if err := o.confirm(ctx, preview); err != nil {
			return err
		}
	}
	r, err := o.submit(ctx, q)
	if err == nil && o.awaitPurge {
		r, err = o.follow(ctx, r, deletion.State.Open)
	}
	if err != nil {
		return err
	}
	return o.printReceipt(r)
}

// request turns the flags into a request. The server checks the rest.
func (o *deleteFlags) request() (q *deletions.Request, err error) {
	if err := o.checkFlags(); err != nil {
		return nil, err
	}
	byID, byQuery := len(o.traceIDs) > 0 || o.traceIDFile != "", o.query.Text+o.query.File != ""
	switch {
	case !byID && !byQuery && !o.all, byID && byQuery, o.all && (byID || byQuery), o.query.Text != "" && o.query.File != "":
		return nil, errors.New("select the traces with exactly one of --trace-id, --query and --all")
	case !byQuery && o.within.Start+o.within.End != "":
		return nil, errors.New("--start and --end apply only to --query; to delete everything in a time range, use --query '{}'")
	case (o.traceIDFile == "-" || o.query.File == "-") && !o.yes && !o.dryRun:
		return nil, errors.New("standard input cannot also answer the question: check with --dry-run, and then add --yes")
	}
	q = &deletions.Request{All: o.all, Now: o.now, Reason: o.reason}
	if o.attribute != "" {
		q.Attribute = &o.attribute
	}
	if u, err := user.Current(); err == nil {
		q.User = u.Username
	}
	if byQuery {
		text, err := o.query.Read(o.in)
		if err != nil {
			return nil, err
		}
		q.Query = &text
	}
	if byID {
		if q.TraceIDs, err = o.readTraceIDs(); err != nil {
			return nil, err
		}
	}
	// Relative times are fixed here, so that the preview and the deletion have the same range.
	now := time.Now()
	var start, end uint64
	if o.within.Start != "" {
		if start, err = deletions.ParseBound(o.within.Start, now); err != nil {
			return nil, fmt.Errorf("--start %w", err)
		}
		q.Start = fixedTime(start)
	}
	if o.within.End != "" {
		if end, err = deletions.ParseEnd(o.within.End, start, now); err != nil {
			return nil, fmt.Errorf("--end %w", err)
		}
		q.End = fixedTime(end)
	}
	return q, nil
}

func fixedTime(nanos uint64) deletions.Time {
	return deletions.Time(time.Unix(0, int64(nanos)).UTC().Format(time.RFC3339Nano))
}

func (o *deleteFlags) readTraceIDs() (ids []string, err error) {
	text := strings.Join(o.traceIDs, ",")
	if o.traceIDFile != "" {
		more, err := sharedflags.ReadFile(o.traceIDFile, o.in)
		if err != nil {
			return nil, fmt.Errorf("--trace-id-file: %w", err)
		}
		text += "," + more
	}
	ids = strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(`,;"'[]`, r) })
	if len(ids) == 0 {
		return nil, errors.New("no trace ID was given")
	} else if len(ids) > deletions.MaxTraceIDs {
		return nil, fmt.Errorf("%d trace IDs: at most %d are accepted at a time", len(ids), deletions.MaxTraceIDs)
	}
	return ids, nil
}

// preview runs the request as a dry run, and shows its result.
func (o *deleteFlags) preview(ctx context.Context, q deletions.Request) (*deletions.Receipt, error) {
	q.DryRun = true
	r, err := o.submit(ctx, &q)
	if err != nil {
		return nil, err
	}
	to := o.out
	if o.output == "json" {
		to = o.notice
	}
	printPreview(to, r, o.describeSample(ctx, r.Matched.Sample))
	return r, nil
}

// describeSample looks traces up. One that cannot be read in time is shown with its ID alone.
func (o *deleteFlags) describeSample(ctx context.Context, ids []string) []sampledTrace {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	out := make([]sampledTrace, len(ids))
	for i, id := range ids {
		var found struct{ Traces []sampledTrace }
		err := o.api.call(ctx, http.MethodGet, "/api/clew/find?limit=1&text="+id, nil, &found)
		if out[i].TraceID = id; err == nil && len(found.Traces) > 0 && strings.TrimLeft(found.Traces[0].TraceID, "0") == strings.TrimLeft(id, "0") {
			out[i], out[i].TraceID = found.Traces[0], id
		}
	}
	return out
}

func (o *deleteFlags) confirm(ctx context.Context, preview *deletions.Receipt) error {
	fmt.Fprintf(o.notice, "%s This cannot be undone. [y/N] ", questionOf(preview))
	answers := make(chan string, 1)
	go func() { // a read from the terminal cannot be interrupted
		line, _ := bufio.NewReader(o.in).ReadString('\n') // after an error there is no answer
		answers <- line
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(o.notice)
	case line := <-answers:
		switch strings.ToLower(strings.TrimSpace(line)) {
		case "y", "yes":
			return nil
		}
		if line == "" {
			fmt.Fprintln(o.notice)
			return errors.New("nothing was deleted, because there was no answer: add --yes to delete without asking")
		}
	}
	return errors.New("nothing was deleted")
}

// submit sends a request, and returns its receipt when matching is over.
func (o *deleteFlags) submit(ctx context.Context, q *deletions.Request) (*deletions.Receipt, error) {
	first := new(deletions.Receipt)
	if err := o.api.call(ctx, http.MethodPost, deletions.Path+"?wait=1s", q, first); err != nil {
		return nil, err
	}
	r, err := o.follow(ctx, first, func(s deletion.State) bool { return s == deletion.Matching })
	switch {
	case err != nil && q.DryRun:
		stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		_ = o.api.call(stop, http.MethodPost, receiptPath(first.ID)+"/cancel", nil, first) // otherwise it ends by itself
		return nil, fmt.Errorf("nothing was deleted: %w", err)
	case err != nil:
		return nil, fmt.Errorf("%w\nthe deletion goes on: see it with clew delete receipt %s, or stop it with clew delete cancel %[2]s", err, first.ID)
	case r.State == deletion.Failed:
		return nil, fmt.Errorf("nothing was deleted: %s", r.Error)
	case r.State == deletion.Canceled:
		return nil, errors.New("nothing was deleted: the request was canceled")
	}
	return r, nil
}

// follow shows the progress of a deletion as long as its state satisfies while.
func (o *deleteFlags) follow(ctx context.Context, r *deletions.Receipt, while func(deletion.State) bool) (*deletions.Receipt, error) {
	for shown, answered := "", time.Now(); while(r.State); {
		if line := progressOf(r); line != shown {
			shown = line
			fmt.Fprintln(o.notice, line)
		}
		next := new(deletions.Receipt)
		err := o.api.call(ctx, http.MethodGet, receiptPath(r.ID)+"?wait=1s", nil, next)
		if err == nil {
			r, answered = next, time.Now()
		} else if time.Since(answered) > deletePatience {
			return nil, err
		}
		pause := time.Duration(0) // the server has waited
		if err != nil || r.State == deletion.Purging && while(r.State) {
			pause = time.Second
		}
		if !wait.Sleep(ctx, pause) {
			return nil, errors.New("interrupted")
		}
	}
	return r, nil
}
