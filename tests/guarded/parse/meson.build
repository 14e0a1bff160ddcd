# A project of its own, which test_libraries.py builds. These probes link, compile and run.
project('parse', 'c')
cc = meson.get_compiler('c')
has_vsnprintf = cc.has_function('vsnprintf') and cc.has_argument('-Wall') and cc.run('int main(void) { return 0; }').returncode() == 0
library('parse', 'parse.c', soversion: '1', install: true, c_args: [
  '-DHAVE_VSNPRINTF=@0@'.format(has_vsnprintf.to_int()),
  '-DHAVE_NO_SUCH_FUNCTION=@0@'.format(cc.has_function('no_such_function').to_int())])
install_headers('parse.h')
