// savina_micro.go - the benchmarks of bench/savina/micro.c.
package main

func savinaPingpong(pings int) {
	ponger, self, total := newMailbox(), newMailbox(), make(chan int)
	go func() {
		count := 0
		for ping := range ponger {
			ping.from <- message{}
			count++
		}
		total <- count
	}()
	for i := 0; i < pings; i++ {
		ponger <- message{from: self}
		<-self
	}
	close(ponger)
	check(<-total == pings, "pingpong: wrong total")
}

func savinaRing(hops int) {
	var members [100]chan int
	counts := make(chan int, mailboxSize)
	for i := range members {
		members[i] = make(chan int, mailboxSize)
	}
	for i := range members {
		go func(self, next chan int) {
			count := 0
			for token := <-self; token > 0; token = <-self {
				next <- token - 1
				count++
			}
			next <- 0
			counts <- count
		}(members[i], members[(i+1)%len(members)])
	}
	members[0] <- hops
	check(receiveSum(counts, len(members)) == hops, "ring: wrong total")
}

func savinaCount(messages int) {
	counter, total := make(chan int, mailboxSize), make(chan int)
	go func() {
		count := 0
		for increment := range counter {
			count += increment
		}
		total <- count
	}()
	for i := 0; i < messages; i++ {
		counter <- 1
	}
	close(counter)
	check(<-total == messages, "count: wrong total")
}

// A message with a sender is a partner's request; one without is the new colour.
func creature(mall chan message, colour int64, counts chan int) {
	self, meetings := make(chan message, 1), 0
	mall <- message{colour, self}
	for other := range self {
		if other.from == nil {
			colour = other.value
		} else {
			if colour != other.value {
				colour = 3 - colour - other.value
			}
			other.from <- message{value: colour}
		}
		meetings++
		mall <- message{colour, self}
	}
	counts <- meetings
}

func savinaChameneos(meetings int) {
	const creatures = 100
	mall, counts := newMailbox(), make(chan int, mailboxSize)
	for i := 0; i < creatures; i++ {
		go creature(mall, int64(i%3), counts)
	}
	for i := 0; i < meetings; i++ {
		first := <-mall
		first.from <- <-mall
	}
	for i := 0; i < creatures; i++ {
		close((<-mall).from)
	}
	check(receiveSum(counts, creatures) == 2*meetings, "chameneos: wrong total")
}
