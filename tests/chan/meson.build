module_tests = ['alt', 'alt_guards', 'barrier', 'channel', 'channel_ends', 'choice', 'give', 'hand_over', 'misuse', 'par']
module_thread_tests = ['alt', 'channel', 'choice', 'give', 'hand_over', 'par']
module_top_layer = module_names[-1]
