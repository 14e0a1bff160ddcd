module_tests = ['alt', 'alt_guards', 'barrier', 'channel', 'channel_ends', 'alt_fairness', 'give', 'spawn_ends', 'misuse', 'par']
module_thread_tests = ['alt', 'channel', 'alt_fairness', 'give', 'spawn_ends', 'par']
module_top_layer = module_names[-1]
