module_tests = ['alt', 'alt_guards', 'barrier', 'rendezvous_and_close', 'owners_and_limits', 'alt_fairness', 'give', 'spawn_ends', 'misuse', 'late_sender', 'par']
module_thread_tests = ['alt', 'rendezvous_and_close', 'alt_fairness', 'give', 'spawn_ends', 'par']
module_top_layer = module_names[-1]
