// savina_parallelism.go - the benchmarks of bench/savina/parallelism.c.
package main

const valueLimit = 65536

func radixStage(self, next chan int, bit int) {
	var held []int
	for value := range self {
		if value>>bit&1 == 1 {
			held = append(held, value)
		} else {
			next <- value
		}
	}
	for _, value := range held {
		next <- value
	}
	close(next)
}

func savinaRadix(size int) {
	next, total := make(chan int, mailboxSize), make(chan int)
	go func(sorted chan int) {
		last, sum := 0, 0
		for value := range sorted {
			check(value >= last, "radix: wrong order")
			last, sum = value, sum+value
		}
		total <- sum
	}(next)
	for bit := 59; bit >= 0; bit-- {
		stage := make(chan int, mailboxSize)
		go radixStage(stage, next, bit)
		next = stage
	}
	state, sum := random(1), 0
	for i := 0; i < size; i++ {
		value := state.below(valueLimit)
		next <- value
		sum += value
	}
	close(next)
	check(<-total == sum, "radix: wrong sum")
}

type item struct{ position, value int }

// newItems makes the mailbox of a goroutine that gets `size` items in all.
func newItems(size int) chan item {
	if size > mailboxSize {
		size = mailboxSize
	}
	return make(chan item, size)
}

func comparator(self, next chan item, block int) {
	low, high := <-self, <-self
	if (low.value > high.value) == (low.position&block == 0) {
		low.value, high.value = high.value, low.value
	}
	next <- low
	next <- high
}

func joiner(self, next chan item, size int) {
	items, isHere := make([]item, size), make([]bool, size)
	for sent := 0; sent < size; {
		each := <-self
		items[each.position%size], isHere[each.position%size] = each, true
		for ; sent < size && isHere[sent]; sent++ {
			next <- items[sent]
		}
	}
}

func splitter(self, next chan item, block, size, run int) {
	join, share := newItems(size), 2
	go joiner(join, next, size)
	if run > 2 {
		share = run
	}
	branches := make([]chan item, size/share)
	for i := range branches {
		branches[i] = newItems(share)
		if run > 2 {
			go splitter(branches[i], join, block, run, 1)
		} else {
			go comparator(branches[i], join, block)
		}
	}
	for i := 0; i < size; i++ {
		branches[i/run%len(branches)] <- <-self
	}
}

func savinaBitonic(size int) {
	sorted := newItems(size)
	next, state, sum := sorted, random(1), 0
	for block := size; block >= 2; block /= 2 {
		for run := 2; run <= block; run *= 2 {
			step := newItems(size)
			go splitter(step, next, block, size, run)
			next = step
		}
	}
	for i := 0; i < size; i++ {
		value := state.below(valueLimit)
		next <- item{i, value}
		sum += value
	}
	for i, last := 0, 0; i < size; i++ {
		value := (<-sorted).value
		check(value >= last, "bitonic: wrong order")
		last, sum = value, sum-value
	}
	check(sum == 0, "bitonic: wrong sum")
}

func hasDivisor(number int, primes []int) bool {
	for _, prime := range primes {
		if number%prime == 0 {
			return true
		}
	}
	return false
}

func filter(self chan int, first, found int, total chan int) {
	var next chan int
	primes := []int{first}
	for number := range self {
		switch {
		case hasDivisor(number, primes):
		case len(primes) < 1000:
			primes = append(primes, number)
		case next == nil:
			next = make(chan int, mailboxSize)
			go filter(next, number, found+len(primes), total)
		default:
			next <- number
		}
	}
	if next == nil {
		total <- found + len(primes)
	} else {
		close(next)
	}
}

func savinaSieve(limit int) {
	first, total := make(chan int, mailboxSize), make(chan int)
	go filter(first, 2, 0, total)
	for number := 3; number < limit; number += 2 {
		first <- number
	}
	close(first)
	check(<-total == 9592, "sieve: wrong count")
}

const treeChildren = 10

// The messages to a node of the tree. One above 0 is the size of a subtree.
const grow, grown, traverse = -1, -2, -3

func startTreeNode(root chan chan int, parent chan int) chan int {
	self := make(chan int, treeChildren)
	go func() {
		var children [treeChildren]chan int
		count := 0
		root <- self
		for command := <-self; command != traverse; command = <-self {
			if command == grow {
				parent <- grown
				for ; count < treeChildren; count++ {
					children[count] = startTreeNode(root, self)
				}
			}
		}
		for _, child := range children[:count] {
			child <- traverse
		}
		parent <- 1 + receiveSum(self, count)
	}()
	return self
}

func savinaTree(sizeMax int) {
	root, self := make(chan chan int, mailboxSize), make(chan int, 1)
	top, state := startTreeNode(root, self), random(1)
	for asked, size := 0, 1; asked < size; asked++ {
		from := <-root
		if (state.below(2) == 0 || size == 1) && size+treeChildren <= sizeMax {
			from <- grow
			size += treeChildren
		}
	}
	top <- traverse
	check(<-self == grown && <-self == sizeMax-treeChildren+1, "tree: wrong size")
}
