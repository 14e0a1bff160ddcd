#!/usr/bin/env python3
"""embed.py OUTPUT DEPFILE - writes the C source of the table in templates.h."""
import os
import sys
from pathlib import Path

FOLDER = Path(__file__).resolve().parent / 'templates'

# Each file of a project, and the files of FOLDER that are joined to make it.
COMMON = {
    '.gitattributes': ['common/gitattributes'],
    '.gitignore': ['common/gitignore'],
    'Makefile': ['common/project.mk', 'common/libraries.mk', 'common/include.mk', 'common/seeds.mk'],
    'compile_flags.txt': ['common/compile_flags.txt'],
}
# Not for the template elixir, whose VM starts the node.
SERVICE = {
    '.dockerignore': ['common/dockerignore'],
    'my_app.config': ['common/my_app.config'],
    'my_app.service': ['common/my_app.service'],
}
SERVER_SOURCES = COMMON | {
    'src/application.c': ['server/application.c'],
    'src/counter.c': ['server/counter.c'],
    'src/counter.h': ['server/counter.h'],
    'test/test.c': ['server/test.c'],
}
SERVER = SERVER_SOURCES | SERVICE | {
    'Dockerfile': ['common/build.docker', 'common/install.docker', 'common/image.docker', 'common/start.docker'],
    'README.md': ['server/start.md', 'common/operate.md', 'server/upgrade.md', 'common/deploy.md', 'common/service.md'],
}
TCP = COMMON | SERVICE | {
    'Dockerfile': ['common/build.docker', 'common/install.docker', 'common/image.docker', 'tcp/image.docker', 'common/start.docker'],
    'README.md': ['tcp/start.md', 'common/operate.md', 'tcp/upgrade.md', 'tcp/canary.md', 'common/deploy.md', 'common/service.md'],
    'src/application.c': ['tcp/application.c'],
    'src/connection.c': ['tcp/connection.c'],
    'src/counter.c': ['tcp/counter.c'],
    'src/counter.h': ['tcp/counter.h'],
    'test/test.c': ['tcp/test.c'],
}
# For the templates on engset-http and engset-sql.
WEB = SERVICE | {
    '.gitattributes': ['common/gitattributes'],
    '.gitignore': ['common/gitignore', 'http/gitignore'],
    'compile_flags.txt': ['common/compile_flags.txt'],
    'Dockerfile': ['common/build.docker', 'http/build.docker', 'common/install.docker', 'common/image.docker', 'http/image.docker',
                   'common/start.docker'],
}
HTTP = WEB | {f'src/{name}': [f'http/{name}'] for name in ('api.c', 'api.h', 'application.c', 'routes.c')} | {
    'Makefile': ['common/project.mk', 'http/libraries.mk', 'common/include.mk', 'http/test.mk'],
    'README.md': ['http/start.md', 'http/metrics.md', 'common/deploy.md', 'common/service.md'],
    'test/test.c': ['http/test.c'],
}
CHAT = WEB | {f'src/{name}': [f'chat/{name}'] for name in ('application.c', 'chat.h', 'room.c', 'routes.c', 'session.c', 'socket.c')} | {
    'Makefile': ['common/project.mk', 'chat/libraries.mk', 'common/include.mk', 'chat/rules.mk', 'http/test.mk'],
    'README.md': ['chat/start.md', 'http/metrics.md', 'common/deploy.md', 'common/service.md'],
    'cluster.sh': ['chat/cluster.sh'],
    'page/chat.css': ['chat/chat.css'],
    'page/chat.js': ['chat/chat.js'],
    'page/index.html': ['chat/index.html'],
    'test/test.c': ['chat/test.c'],
}
ENTITIES = WEB | {f'src/{name}': [f'entities/{name}']
                  for name in ('application.c', 'json.c', 'order.c', 'orders.h', 'report.c', 'routes.c', 'webhook.c')} | {
    '.dockerignore': ['common/dockerignore', 'entities/dockerignore'],
    '.gitignore': ['common/gitignore', 'http/gitignore', 'entities/gitignore'],
    'Dockerfile': ['common/build.docker', 'http/build.docker', 'entities/build.docker', 'common/install.docker', 'common/image.docker',
                   'entities/image.docker', 'http/image.docker', 'common/start.docker'],
    'Makefile': ['common/project.mk', 'entities/libraries.mk', 'common/include.mk', 'entities/seeds.mk'],
    'README.md': ['entities/start.md', 'http/metrics.md', 'common/deploy.md', 'common/service.md', 'entities/kubernetes.md'],
    'kubernetes/manifests.yaml': ['entities/manifests.yaml'],
    'kubernetes/pod.sh': ['entities/pod.sh'],
    'test/test.c': ['entities/test.c'],
}
CLIENT = '../../../../clients/beam'
CLIENT_FILES = [f'engset_program/src/engset_{name}.erl' for name in ('distribution', 'entity', 'program')] + [
    f'lib/{name}.ex' for name in ('build', 'bundle', 'command', 'compile_task', 'diagnostics', 'node', 'test_task', 'toolchain', 'workspace')]
ELIXIR = SERVER_SOURCES | {f'engset_program/{Path(file).name}': [f'{CLIENT}/{file}'] for file in CLIENT_FILES} | {
    '.formatter.exs': ['elixir/formatter.exs'],
    '.gitignore': ['elixir/gitignore'],
    'Makefile': ['elixir/rules.mk'],
    'README.md': ['elixir/start.md'],
    'engset_program/mix.exs': ['elixir/client.exs'],
    'lib/application.ex': ['elixir/application.ex'],
    'lib/counter.ex': ['elixir/counter.ex'],
    'mix.exs': ['elixir/mix.exs'],
    'test/counter_test.exs': ['elixir/counter_test.exs'],
    'test/test_helper.exs': ['elixir/test_helper.exs'],
}
TEMPLATES = {'server': SERVER, 'tcp': TCP, 'http': HTTP, 'chat': CHAT, 'entities': ENTITIES, 'elixir': ELIXIR}


def row(template: str, path: str, sources: list[str]) -> str:
    data = ','.join(map(str, b'\n'.join((FOLDER / source).read_bytes() for source in sources)))
    return f'{{"{template}", "{path}", (const char *)(const unsigned char[]){{{data},0}}}},\n'


def main(output: Path, depfile: Path) -> None:
    files = [(template, path, sources) for template, paths in TEMPLATES.items() for path, sources in sorted(paths.items())]
    output.write_text('#include "cli/new/templates.h"\nconst struct esi_template_file esi_template_files[] = {\n' +
                      ''.join(row(*file) for file in files) + '{0}};\n')
    inputs = {os.path.relpath(FOLDER / source).replace(' ', '\\ ') for _, _, sources in files for source in sources}
    depfile.write_text(f'{output}: {" ".join(sorted(inputs))}\n')


if __name__ == '__main__':
    main(Path(sys.argv[1]), Path(sys.argv[2]))
