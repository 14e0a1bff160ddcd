// savina.go - what the benchmarks from the Savina suite have in common, as in bench/savina/savina.h.
package main

import "time"

// repeated makes a benchmark that repeats run(size) for its count of operations.
func repeated(run func(size int), size int) func(count int) result {
	return func(count int) result {
		if size > count {
			size = count
		}
		start := time.Now()
		for left := count; left > 0; left -= size {
			run(size)
		}
		return since(start, count)
	}
}

type random uint32

func (state *random) below(limit int) int {
	*state = *state*69069 + 1
	return int(uint64(*state) * uint64(limit) >> 32)
}

func receiveSum(from chan int, messages int) (sum int) {
	for ; messages > 0; messages-- {
		sum += <-from
	}
	return sum
}
