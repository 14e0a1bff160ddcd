// main.go PROGRAM SIZE MILLISECONDS ROW... - does the work of ../../programs/PROGRAM.c in Go. timing.h there describes the
// other arguments and the output.
package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"unsafe"
)

var (
	programs = map[string]func(){} // each file adds its own
	size     int
	rowNs    float64
	rows     []string
	data     = bytes.Repeat([]byte("x"), 1<<20)
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// wants returns whether a named row begins with prefix.
func wants(prefix string) bool {
	for _, row := range rows {
		if strings.HasPrefix(row, prefix) {
			return true
		}
	}
	return false
}

// cpuNs reads the clock that clock_getcpuclockid(3) returns. 0 is this OS process.
func cpuNs(pid int) float64 {
	var now syscall.Timespec
	_, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(^pid<<3|2), uintptr(unsafe.Pointer(&now)), 0)
	if errno != 0 {
		panic(errno)
	}
	return float64(now.Nano())
}

// repeat does not count the first round.
func repeat(row string, operations int, work func()) {
	if !wants(row) {
		return
	}
	work()
	begin, rounds := cpuNs(0), 0
	for next := 1; rounds == 0 || cpuNs(0)-begin < rowNs; next *= 2 {
		for ; rounds < next; rounds++ {
			work()
		}
	}
	fmt.Printf("%s %.2f\n", row, (cpuNs(0)-begin)/float64(rounds*operations))
}

// loopback returns the address whose port is in that environment variable.
func loopback(variable string) string {
	return "127.0.0.1:" + os.Getenv(variable)
}

func main() {
	size = must(strconv.Atoi(os.Args[2]))
	rowNs = must(strconv.ParseFloat(os.Args[3], 64)) * 1e6
	rows = os.Args[4:]
	programs[os.Args[1]]()
}
