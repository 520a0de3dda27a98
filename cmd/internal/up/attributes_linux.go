package main

import "syscall"

// attributes shields a member from the terminal's interrupt, so that members can be stopped in order. It
// also terminates the member if this process is killed.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}
