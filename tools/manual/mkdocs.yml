# build.py adds the table of contents.
site_name: DAOS in C
docs_dir: pages
use_directory_urls: false
theme:
  name: readthedocs
  custom_dir: ../../tools/manual/theme
  highlightjs: false # it would come from another host
  navigation_depth: 2
extra_css: [manual.css]
markdown_extensions:
- pymdownx.superfences
- pymdownx.highlight: {use_pygments: false}
- sane_lists
- toc: {permalink: true}
