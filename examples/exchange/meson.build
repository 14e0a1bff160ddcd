# The exchange is in apps/exchange. Scripts that were written for release 0.1 build and run it by these links.
foreach program : [exchange_program, exchange_attacked] + exchange_versions
  custom_target(output: import('fs').name(program.full_path()), input: program, depends: engset_types,
    command: ['sh', '-c', 'ln -sfr "$0" "$1"', '@INPUT@', '@OUTPUT@'], build_by_default: true)
endforeach
