context_kind = get_option('context')
context_sources = files('context_ucontext.c')
if context_kind == 'auto' and host_machine.cpu_family() in ['x86_64', 'aarch64']
  context_sources = files('context.c', 'context_' + host_machine.cpu_family() + '.S')
endif
module_sources = files(
  'barrier.c',
  'clock.c',
  'fiber.c',
  'os.c',
  'park.c',
  'module_address.c',
  'platform.c',
  'poller.c',
  'priority.c',
  'quota.c',
  'random.c',
  'spin.c',
  'stack.c',
  'stack_guard.c',
  'stack_slab.c',
  'thread.c',
  'sim/address.c',
  'sim/channel.c',
  'sim/cluster.c',
  'sim/connect.c',
  'sim/copy.c',
  'sim/datagram.c',
  'sim/disk.c',
  'sim/far.c',
  'sim/file.c',
  'sim/layer.c',
  'sim/machine.c',
  'sim/name.c',
  'sim/pipe.c',
  'sim/socket.c',
  'sim/stream.c',
  'sim/world.c',
) + context_sources
