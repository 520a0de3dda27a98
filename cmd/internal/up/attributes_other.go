//go:build !linux

package main

import "syscall"

// attributes shields a member from the terminal's interrupt, so that members can be stopped in order.
func attributes() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
