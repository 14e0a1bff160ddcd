// contracts.go - the rows of contracts.c. A conversation is a pair of channels, and nothing checks its protocol.
package main

type conversation struct{ questions, answers chan int64 }

func conversationOpen() conversation {
	c := conversation{make(chan int64, 1), make(chan int64, 1)}
	go func() {
		for number := range c.questions {
			c.answers <- number + 1
		}
	}()
	return c
}

func (c conversation) ask() {
	c.questions <- 1
	<-c.answers
}

func measureContracts() {
	all := make([]conversation, size)
	repeat("contract_open", size, func() {
		for i := range all {
			all[i] = conversationOpen()
			all[i].ask()
		}
		for _, c := range all {
			close(c.questions)
		}
	})
	for i := range all {
		all[i] = conversationOpen()
	}
	repeat("contract_call", size, func() {
		for _, c := range all {
			c.ask()
		}
	})
	channel := make(chan int, size)
	repeat("channel", size, func() {
		for i := 0; i < size; i++ {
			channel <- i
		}
		for i := 0; i < size; i++ {
			<-channel
		}
	})
}

func init() { programs["contracts"] = measureContracts }
