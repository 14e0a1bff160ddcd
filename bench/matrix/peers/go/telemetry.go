//go:build go1.22

// telemetry.go - the rows of telemetry.c, with log/slog. A counter is an atomic integer.
package main

import (
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
)

const cores = 2

func measureLines(row string, handler slog.Handler) {
	log, text := slog.New(handler), string(data[:size])
	repeat(row, 1, func() { log.Info(fmt.Sprintf("answered %d: %s", 77, text), "peer", "192.0.2.1", "path", "/a/path") })
}

func measureTelemetry() {
	file := must(os.Create("lines.log"))
	defer os.Remove(file.Name())
	measureLines("log_text", slog.NewTextHandler(file, nil))
	measureLines("log_json", slog.NewJSONHandler(file, nil))
	repeat("log_disabled", 1, func() { slog.Debug("x") })

	counters, increments := make([]atomic.Int64, size), 25000*int(rowNs/1e6)+1
	repeat("metric_two_cores", cores*increments, func() {
		var group sync.WaitGroup
		group.Add(cores)
		for core := 0; core < cores; core++ {
			go func() {
				defer group.Done()
				for i := 0; i < increments; i++ {
					counters[i%size].Add(1)
				}
			}()
		}
		group.Wait()
	})
}

func init() { programs["telemetry"] = measureTelemetry }
