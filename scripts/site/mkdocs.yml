# Run scripts/docs, which prepares the pages. hooks.py adds the navigation from docs/README.md.
site_name: coolbeans
docs_dir: ../../build/site-pages
site_dir: ../../build/site
use_directory_urls: false # so that links work without a server
hooks: [hooks.py]
extra_css: [style.css]
extra:
  generator: false
theme:
  name: material
  font: false # the theme would fetch its fonts from Google
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      toggle: {icon: material/weather-night, name: Dark}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Light}
plugins:
  - search:
      separator: '[\s,;:=()|`]+' # keeps keys and events such as max-attempts and link.down in one piece
markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true}
