# mkdocs.yml - the site that `make docs` builds. The hooks choose its pages and its navigation.
site_name: Engset
site_dir: build/site
use_directory_urls: false # links work without a server too
strict: true
hooks: [scripts/site_hooks.py]
extra_css: [docs/site.css]
theme:
  name: material
  font: false # it would come from the network
  features: [toc.integrate, navigation.footer, content.code.copy] # one sidebar leaves the width to code
  palette:
    - media: '(prefers-color-scheme: light)'
      scheme: default
      toggle: {icon: material/weather-night, name: Dark colours}
    - media: '(prefers-color-scheme: dark)'
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Light colours}
plugins: [search] # for its box; the hooks replace its index and its worker
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true}
