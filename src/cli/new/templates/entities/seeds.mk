# Runs the test on simulated machines, once for each seed. A run takes about a second; the limit ends one that hangs.
SEEDS = 20
test: $(TEST)
	engset test --seeds $(SEEDS) --timeout 120000 $(TEST)
