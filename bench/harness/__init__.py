"""harness - the parts that bench/report.py and bench/readme-bench use to present the results."""
