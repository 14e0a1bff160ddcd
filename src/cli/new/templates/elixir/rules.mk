# Elixir starts the C node: see lib/application.ex.
START = MY_APP_NODE=$(NAME)@127.0.0.1 iex --name $(NAME)_vm@127.0.0.1 -S mix
export MY_APP_ARGS = $(ARGS)
# The VM, and an epmd that it starts, listen only at loopback.
export ERL_EPMD_ADDRESS ?= 127.0.0.1
export ERL_AFLAGS += -kernel inet_dist_use_interface {127,0,0,1}

.PHONY: test-elixir
test: test-elixir
test-elixir:
	rm -rf build/test-release
	@$(MAKE) --no-print-directory release RELEASE=build/test-release VERSION=1
	MY_APP_RELEASE=build/test-release elixir --name $(NAME)_test@127.0.0.1 -S mix test
