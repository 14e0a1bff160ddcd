# `engset new`. embed.py lists which files of templates/ each template has.
new_sources = [
  files('new.c'),
  custom_target('templates', output: 'templates.c', depfile: 'templates.d',
    command: [find_program('embed.py'), '@OUTPUT@', '@DEPFILE@']),
]
