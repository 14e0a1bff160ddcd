// savina_concurrency.go - the benchmarks of bench/savina/concurrency.c.
package main

import "math"

func savinaDictionary(count int) result {
	const clients, keys, writePercent = 20, 524287, 10
	type request struct {
		key, value int
		writes     bool
		reply      chan int
	}
	dictionary, counts := make(chan request, mailboxSize), make(chan int, mailboxSize)
	table := map[int]int{}
	for key := 0; key < keys; key++ {
		table[key] = key
	}
	go func() {
		for r := range dictionary {
			if r.writes {
				table[r.key] = r.value
				r.reply <- r.value
			} else {
				r.reply <- table[r.key]
			}
		}
	}()
	client := func(state random, requests int) {
		reply, correct := make(chan int, 1), 0
		for ; requests > 0; requests-- {
			key := state.below(keys)
			dictionary <- request{key, key + requests*keys, state.below(100) < writePercent, reply}
			if <-reply%keys == key {
				correct++
			}
		}
		counts <- correct
	}
	return repeated(func(requests int) {
		for i := 0; i < clients; i++ {
			go client(random(i), requests/clients)
		}
		check(receiveSum(counts, clients) == requests, "dictionary: wrong value")
	}, 200000)(count)
}

func savinaPhilosophers(meals int) {
	const seats = 20
	type request struct {
		seat   int
		mayEat chan bool // nil: the meal is over
	}
	arbitrator := make(chan request, mailboxSize)
	for i := 0; i < seats; i++ {
		go func(seat, meals int) {
			mayEat := make(chan bool, 1)
			for meals > 0 {
				arbitrator <- request{seat, mayEat}
				if <-mayEat {
					arbitrator <- request{seat, nil}
					meals--
				}
			}
		}(i, meals/seats)
	}
	taken := 0
	for meals > 0 {
		r := <-arbitrator
		forks := 1<<r.seat | 1<<((r.seat+1)%seats)
		switch {
		case r.mayEat == nil:
			taken ^= forks
			meals--
		case taken&forks != 0:
			r.mayEat <- false
		default:
			taken |= forks
			r.mayEat <- true
		}
	}
	check(taken == 0, "philosophers: a fork is missing")
}

func seriesWorker(term float64, next chan bool, results chan float64) {
	computer, reply := make(chan float64, 1), make(chan float64, 1)
	go func(rate float64) {
		for term := range computer {
			reply <- rate * term * (1 - term)
		}
	}(3.46 + term)
	for range next {
		computer <- term
		term = <-reply
	}
	close(computer)
	results <- term
}

func savinaLogmap(terms int) {
	var workers [10]chan bool
	results, sum := make(chan float64, mailboxSize), 0.0
	for i := range workers {
		workers[i] = make(chan bool, mailboxSize)
		go seriesWorker(float64(i)*0.0025, workers[i], results)
	}
	for i := 0; i < terms; i++ {
		workers[i%len(workers)] <- true
	}
	for _, worker := range workers {
		close(worker)
	}
	for range workers {
		sum += <-results
	}
	check(math.Abs(sum-6.3878351) < 1e-6, "logmap: wrong sum")
}

// A transfer has `to`, a deposit has `done`.
type payment struct {
	amount int
	to     chan payment
	done   chan bool
}

func account(self chan payment, teller chan int) {
	done, balance := make(chan bool, 1), 0
	for p := range self {
		if p.to != nil {
			balance -= p.amount
			p.to <- payment{amount: p.amount, done: done}
			<-done
			teller <- p.amount
		} else {
			balance += p.amount
			p.done <- true
		}
	}
	teller <- balance
}

func savinaBank(transfers int) {
	var accounts [1000]chan payment
	teller := make(chan int, transfers) // the teller receives nothing until it has sent all
	state, total := random(1), 0
	for i := range accounts {
		accounts[i] = make(chan payment, mailboxSize)
		go account(accounts[i], teller)
	}
	for i := 0; i < transfers; i++ {
		from := state.below(len(accounts) * 8 / 10)
		to := from + 1 + state.below(len(accounts)-1-from)
		amount := state.below(1000)
		accounts[from] <- payment{amount: amount, to: accounts[to]}
		total += amount
	}
	check(receiveSum(teller, transfers) == total, "bank: wrong total")
	for _, each := range accounts {
		close(each)
	}
	check(receiveSum(teller, len(accounts)) == 0, "bank: wrong balance")
}
