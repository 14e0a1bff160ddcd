# What runs a program where it serves: tried as far as that goes without systemd, Docker and Kubernetes.
if has_http
  greeter = executable('greeter', 'greeter.c', dependencies: [engset_dep, engset_http_dep])
  foreach what : ['probes', 'unit', 'image']
    test('examples/deploy/' + what, find_program('check.py'), args: [what, greeter], suite: 'examples', timeout: 300)
  endforeach
endif
