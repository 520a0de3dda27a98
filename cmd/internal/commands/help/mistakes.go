package help

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// otherWords has the words that other programs use for Clew's flags.
var otherWords = map[string][]string{
	"url":      {"endpoint", "server", "host", "addr", "address"},
	"otlp-url": {"endpoint"},
	"start":    {"since", "from", "last"},
	"end":      {"until", "to", "at", "time"},
	"output":   {"json", "format", "o"},
}

// SuggestForMistakes makes every unknown command and flag an error that says what to type instead. Call it after all
// commands have been added to root.
func SuggestForMistakes(root *cobra.Command) {
	EachCommand(root, func(c *cobra.Command) {
		c.SuggestionsMinimumDistance = 2
		if c.HasSubCommands() {
			refuseUnknownCommands(c)
		}
		if c.Name() == "help" {
			c.Args = checkHelpTopic
		}
	})
	root.SetFlagErrorFunc(ExplainFlagError)
}

func refuseUnknownCommands(c *cobra.Command) {
	if !c.Runnable() { // Cobra would print the help without looking at the arguments
		c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
		c.DisableFlagsInUseLine = true
	}
	check := c.Args
	if check == nil {
		check = cobra.NoArgs
	}
	c.Args = func(c *cobra.Command, args []string) error {
		err := check(c, args)
		if err != nil && len(args) > 0 {
			return fmt.Errorf("%w\n%s", err, suggestCommand(c, args[0]))
		}
		return err
	}
	c.InitDefaultHelpFlag()
	flag := c.Flags().Lookup("help")
	flag.Value = helpFlag{flag.Value, c}
}

// helpFlag refuses --help after an unknown command. Scripts ask in that way whether a command exists.
type helpFlag struct {
	pflag.Value
	of *cobra.Command
}

func (h helpFlag) Set(text string) error { return errors.Join(unknownCommand(h.of), h.Value.Set(text)) }

// unknownCommand checks the arguments that have been parsed so far.
func unknownCommand(c *cobra.Command) error {
	if !c.HasSubCommands() || c.Flags().NArg() == 0 {
		return nil
	}
	return c.ValidateArgs(c.Flags().Args())
}

func checkHelpTopic(help *cobra.Command, args []string) error {
	c, rest, err := help.Root().Find(args)
	if err != nil || !c.HasSubCommands() {
		return err
	}
	return c.ValidateArgs(rest)
}

// suggestCommand names the commands below c that resemble a word. It looks deeper only if no subcommand does.
func suggestCommand(c *cobra.Command, word string) string {
	var near, all []string
	for _, name := range slices.Compact(c.SuggestionsFor(word)) {
		near = append(near, c.CommandPath()+" "+name)
	}
	if len(near) == 0 {
		EachCommand(c, func(below *cobra.Command) {
			if below != c && strings.EqualFold(below.Name(), word) {
				near = append(near, below.CommandPath())
			}
		})
	}
	if len(near) > 0 && word != "" {
		return "did you mean " + strings.Join(near, " or ") + "?"
	}
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			all = append(all, sub.Name())
		}
	}
	return fmt.Sprintf("use one of %[2]s, or see %[1]s --help", c.CommandPath(), strings.Join(all, ", "))
}

// ExplainFlagError adds a suggestion to an error in the flags. After a mistyped command, it reports that instead,
// because the flags are those of the command that was meant.
func ExplainFlagError(c *cobra.Command, err error) error {
	mistyped := unknownCommand(c)
	if mistyped != nil {
		return mistyped
	}
	var unknown *pflag.NotExistError
	if !errors.As(err, &unknown) {
		return err
	}
	name := unknown.GetSpecifiedName()
	if unknown.GetSpecifiedShortnames() != "" { // pflag would repeat the value of -token=SECRET
		name, _, _ = strings.Cut(unknown.GetSpecifiedShortnames(), "=")
		err = fmt.Errorf("unknown flag: -%s", name)
	}
	// Cobra finds similar words only among commands.
	names := &cobra.Command{SuggestionsMinimumDistance: min(2, (len(name)+1)/3)}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		names.AddCommand(&cobra.Command{Use: f.Name, Hidden: f.Hidden, SuggestFor: otherWords[f.Name], Run: func(*cobra.Command, []string) {}})
	})
	near := slices.Compact(names.SuggestionsFor(name))
	if len(near) == 0 {
		return fmt.Errorf("%w\nsee %s --help", err, c.CommandPath())
	}
	return fmt.Errorf("%w\ndid you mean --%s?", err, strings.Join(near, " or --"))
}
