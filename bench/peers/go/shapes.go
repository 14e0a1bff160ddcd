// shapes.go - the shapes of bench/runtime/shapes.c with goroutines and channels.
package main

import (
	"fmt"
	"sync"
	"time"
)

const (
	shapePairCount = 8
	shapeStages    = 8
	shapeWorkers   = 16
	shapeWindow    = 64
	stepsPerUs     = 500
)

var shapeSteps int

func init() {
	addShape("pairs", shapePairs)
	addShape("pipeline", shapePipeline)
	addShape("farm", shapeFarm)
	addShape("phases", shapePhases)
	addShape("channels", shapePipeline)
	addShape("par", shapePar)
}

// addShape adds one benchmark for each amount of work.
func addShape(name string, shape func(count int64)) {
	add := func(workUs float64, full int) {
		run := func(count int) result {
			shapeSteps = int(workUs * stepsPerUs)
			start := time.Now()
			shape(int64(count))
			return since(start, count)
		}
		benchmarks = append(benchmarks, benchmark{fmt.Sprintf("shape_%s_%gus", name, workUs), full, full / 20, run})
	}
	add(0.3, 640000)
	add(1, 320000)
	add(3, 96000)
	add(10, 32000)
	add(40, 8000)
}

// increment returns value + 1 after shapeSteps steps of xorshift, which never gives 0.
func increment(value int64) int64 {
	x := uint64(value) | 1
	for i := shapeSteps; i > 0; i-- {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
	}
	if x != 0 {
		value++
	}
	return value
}

func startShapeWorkers(count int) []chan message {
	workers := make([]chan message, count)
	for i := range workers {
		workers[i] = newMailbox()
		go func(self chan message) {
			for job := range self {
				job.from <- message{value: increment(job.value)}
			}
		}(workers[i])
	}
	return workers
}

func shapePairs(count int64) {
	done := make(chan int64)
	for i := 0; i < shapePairCount; i++ {
		go func() {
			self, partner, value := newMailbox(), startShapeWorkers(1)[0], int64(0)
			for value < count/shapePairCount {
				partner <- message{increment(value), self}
				value = (<-self).value
			}
			done <- value
		}()
	}
	var total int64
	for i := 0; i < shapePairCount; i++ {
		total += <-done
	}
	check(total == count, "pairs: wrong total")
}

func shapePipeline(count int64) {
	self := make(chan int64, mailboxSize)
	first := self
	for i := 0; i < shapeStages; i++ {
		in, out := make(chan int64, mailboxSize), first
		go func() {
			for value := range in {
				out <- increment(value)
			}
		}()
		first = in
	}
	items := count / shapeStages
	for i := int64(0); i < items+shapeWindow; i++ {
		if i >= shapeWindow {
			check(<-self == i-shapeWindow+shapeStages, "pipeline: wrong item")
		}
		if i < items {
			first <- i
		}
	}
}

func shapeFarm(count int64) {
	self, workers := newMailbox(), startShapeWorkers(shapeWorkers)
	var total int64
	for i := int64(0); i < count+shapeWindow; i++ {
		if i >= shapeWindow {
			total += (<-self).value
		}
		if i < count {
			workers[i%shapeWorkers] <- message{i, self}
		}
	}
	check(total == count*(count+1)/2, "farm: wrong total")
}

func shapePhases(count int64) {
	self, workers := newMailbox(), startShapeWorkers(shapeWorkers)
	for phase := int64(0); phase < count/shapeWorkers; phase++ {
		for _, worker := range workers {
			worker <- message{phase, self}
		}
		for range workers {
			check((<-self).value == phase+1, "phases: wrong result")
		}
	}
}

func shapePar(count int64) {
	var values [shapeWorkers]int64
	var branches sync.WaitGroup
	for phase := int64(0); phase < count/shapeWorkers; phase++ {
		branches.Add(shapeWorkers)
		for i := range values {
			go func(value *int64) {
				*value = increment(*value)
				branches.Done()
			}(&values[i])
		}
		branches.Wait()
	}
	for _, value := range values {
		check(value == count/shapeWorkers, "par: wrong result")
	}
}
