// Package help derives from the commands their manual page, shell completions and suggestions for mistakes.
package help

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/cmd/internal/config"
)

// NewManCommand returns clew man.
func NewManCommand(b buildinfo.Info) *cobra.Command {
	return &cobra.Command{
		Use: "man", Short: "Print the manual page, generated from the help of all commands", Args: cobra.NoArgs,
		Example: `  clew man > clew.1 && man ./clew.1`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := cmd.OutOrStdout().Write(manualPage(cmd.Root(), b))
			return err
		},
	}
}

// manualPage returns clew(1) in man(7) format. The shared configuration flags are listed only once.
func manualPage(root *cobra.Command, b buildinfo.Info) []byte {
	var p page
	day, _, _ := strings.Cut(b.Time, "T") // the commit date, so that the page is reproducible
	p.macro("TH", "CLEW", "1", day, "clew "+b.Version, "Clew")
	p.macro("SH", "NAME")
	p.text("clew - " + root.Short)
	p.macro("SH", "SYNOPSIS")
	p.macro("B", "clew [command] [flags]")
	p.macro("SH", "DESCRIPTION")
	p.text(root.Long)
	var shared config.Flags
	configuring := pflag.NewFlagSet("", pflag.ContinueOnError)
	shared.Register(configuring)
	for _, group := range root.Groups() {
		p.macro("SH", "COMMANDS: "+strings.ToUpper(group.ID))
		for _, c := range root.Commands() {
			if c.GroupID == group.ID {
				EachCommand(c, func(c *cobra.Command) { p.command(c, configuring) })
			}
		}
	}
	p.macro("SH", "CONFIGURATION")
	p.text(config.Help)
	p.flags(configuring, nil)
	p.macro("SH", "FILES")
	p.item("/etc/clew/clew.yaml", "The configuration of the service, if Clew was installed from a package.")
	p.item("/etc/default/clew", "Environment variables of the service, for use in the configuration.")
	p.item("/var/lib/clew", "The data directory of the service.")
	p.macro("SH", "EXIT STATUS")
	p.text("0 on success, 1 on an error, and 2 where a command says so. The error is printed last.")
	p.macro("SH", "SEE ALSO")
	p.text("https://github.com/clewtrace/clew/tree/main/docs")
	return p.Bytes()
}

// page accumulates a manual page.
type page struct{ bytes.Buffer }

// roff escapes the characters that roff would interpret.
var roff = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "^", `\(ha`, "~", `\(ti`)

// macro writes a roff macro with its arguments.
func (p *page) macro(name string, args ...string) {
	fmt.Fprintf(p, ".%s", name)
	for _, a := range args {
		fmt.Fprintf(p, ` "%s"`, strings.ReplaceAll(roff.Replace(a), `"`, `\(dq`))
	}
	p.WriteByte('\n')
}

// text writes paragraphs. Indented paragraphs keep their line breaks, and the others are filled.
func (p *page) text(s string) {
	for i, part := range strings.Split(strings.Trim(s, "\n"), "\n\n") {
		if i > 0 {
			p.macro("PP")
		}
		if part[:1] == " " || part[:1] == "\t" {
			p.macro("nf")
			p.lines(part)
			p.macro("fi")
		} else {
			p.lines(part)
		}
	}
}

func (p *page) lines(s string) {
	for line := range strings.SplitSeq(s, "\n") {
		if strings.HasPrefix(line, ".") {
			p.WriteString(`\&`) // otherwise roff reads the line as a macro
		}
		p.WriteString(roff.Replace(line) + "\n")
	}
}

// item writes a term and its description.
func (p *page) item(term, meaning string) {
	p.macro("TP")
	p.macro("B", term)
	p.text(meaning)
}

// flags writes the flags of all that are not in but.
func (p *page) flags(all, but *pflag.FlagSet) {
	all.VisitAll(func(f *pflag.Flag) {
		if f.Name == "help" || f.Hidden || but != nil && but.Lookup(f.Name) != nil {
			return
		}
		value, meaning := pflag.UnquoteUsage(f)
		if zero := []string{"", "0", "0s", "false", "[]"}; !slices.Contains(zero, f.DefValue) && !strings.Contains(meaning, "(default") {
			meaning += " (default " + f.DefValue + ")"
		}
		p.item(strings.TrimSpace("--"+f.Name+" "+value), meaning)
	})
}

// command writes the section of a command.
func (p *page) command(c *cobra.Command, configuring *pflag.FlagSet) {
	if c.Hidden || c.Name() == "help" {
		return
	}
	p.macro("SS", strings.TrimSuffix(c.UseLine(), " [flags]")) // the flags are listed below
	long := strings.ReplaceAll(c.Long, config.Help, "")
	if long == "" {
		long = c.Short + "."
	}
	p.text(long)
	if c.Flags().Lookup("config") != nil {
		p.macro("PP")
		p.text("It also accepts " + strings.Join(shownOf(c, configuring), ", ") + ": see CONFIGURATION.")
	} else {
		configuring = nil
	}
	p.flags(c.Flags(), configuring)
	if c.Example != "" {
		p.macro("PP")
		p.text(c.Example)
	}
}

// shownOf returns those of some flags that the help of a command shows.
func shownOf(c *cobra.Command, some *pflag.FlagSet) (names []string) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && some.Lookup(f.Name) != nil {
			names = append(names, "--"+f.Name)
		}
	})
	return names
}
