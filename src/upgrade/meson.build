module_sources = files(
  # files and the loader
  'folder.c', 'module.c', 'probe.c', 'record.c', 'sha256.c',
  # versions in the node
  'describe.c', 'holders.c', 'layout.c', 'persistent.c', 'retired.c', 'trial.c', 'version.c',
  # conversions and the check of layouts
  'age.c', 'catalog.c', 'chain.c', 'deferred_free.c', 'fields.c', 'notes.c', 'route.c', 'types.c',
  # from one version to another
  'changeover.c', 'conversations.c', 'member.c', 'proxy.c', 'proxy_trial.c', 'restart.c', 'successor.c',
  # the trial
  'hang.c', 'health.c', 'promotion.c', 'starts.c',
  # commands
  'command.c', 'handler.c', 'open.c', 'purge.c', 'order.c', 'server.c', 'state.c', 'status.c', 'upgrade.c',
)
