# The commands for gdb. Each soversion has its own folder, since two of them may be installed.
gdb_folder = 'libengset' + library_version.split('.')[0] / 'gdb'
install_data('engset-gdb.py', install_dir: get_option('datadir') / gdb_folder, install_tag: 'gdb')
install_subdir('engset_gdb', install_dir: get_option('datadir') / gdb_folder, install_tag: 'gdb')

# gdb looks for a library's script below its auto-load folder, by the whole path of the library.
auto_load_folder = 'gdb/auto-load' + get_option('prefix') / get_option('libdir')
link_target = gdb_folder / 'engset-gdb.py'
foreach component : auto_load_folder.split('/')
  link_target = '..' / link_target
endforeach
install_symlink('libengset.so.' + library_version + '-gdb.py',
  pointing_to: link_target, install_dir: get_option('datadir') / auto_load_folder, install_tag: 'gdb')
