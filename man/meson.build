# engset(7) is written by hand. write_pages.py writes engset(1) from the command's help, and section 3 from the headers.
install_man('engset.7')
write_pages = [import('python').find_installation(), '-B', files('write_pages.py'), meson.project_version(), '@OUTPUT@']
man_pages = [custom_target('man3', output: 'man3', depfile: 'man3.d', command: [write_pages, '@DEPFILE@'],
  install: true, install_dir: get_option('mandir'))]
if meson.can_run_host_binaries() and get_option('b_sanitize') == 'none'
  man_pages += custom_target('engset.1', output: 'engset.1', command: [write_pages, engset_command], depends: [engset_node, engset_observe],
    install: true, install_dir: get_option('mandir') / 'man1')
endif
