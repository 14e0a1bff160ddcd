module_sources = files(
  'alias.c',
  'exit_signal.c',
  'group.c',
  'link.c',
  'link_register.c',
  'monitor.c',
  'name.c',
  'registry.c',
  'timer.c',
  'timer_book.c',
)
