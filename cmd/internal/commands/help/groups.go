package help

import "github.com/spf13/cobra"

// AddGroup adds commands that the help lists together, under a title that names their task.
func AddGroup(root *cobra.Command, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, c := range commands {
		c.GroupID = title
		root.AddCommand(c)
	}
}

// AddOwnCommands adds clew help and clew completion to the last group. Cobra would add them only when it runs, after
// all other commands have been given their habits.
func AddOwnCommands(root *cobra.Command) {
	groups := root.Groups()
	last := groups[len(groups)-1].ID
	root.SetHelpCommandGroupID(last)
	root.SetCompletionCommandGroupID(last)
	root.InitDefaultHelpCmd()
	root.SetOut(laterOutput{root})
	root.InitDefaultCompletionCmd()
	root.SetOut(nil)
}

// laterOutput writes to the output that a command has when it runs. clew completion keeps the writer that it finds
// when it is added.
type laterOutput struct{ of *cobra.Command }

func (o laterOutput) Write(b []byte) (int, error) { return o.of.OutOrStdout().Write(b) }
