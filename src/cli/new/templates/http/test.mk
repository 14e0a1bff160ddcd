# Runs the test on a new SQLite file. DATABASE=postgresql://... names another database, which must be empty.
DATABASE = build/test.db
test: $(TEST)
	rm -f build/test.db*
	$(TEST) '$(DATABASE)'
