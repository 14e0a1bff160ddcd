# Runs the test in simulated worlds, one for each seed.
SEEDS = 200
test: $(TEST)
	engset test --seeds $(SEEDS) $(TEST)
