# Shortcuts with the names that Engset's other templates use. Mix builds everything, so you may delete this file.
.PHONY: test run release clean

test:
	mix test
	mix engset.test

run:
	iex -S mix

release:
	MIX_ENV=prod mix release --overwrite

clean:
	mix clean
