// Waits in a system call, below two functions of its own.
package main

import "syscall"

//go:noinline
func serve() {
	syscall.Nanosleep(&syscall.Timespec{Sec: 1}, nil) // serve
}

func main() {
	serve() // main
}
