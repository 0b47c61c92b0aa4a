# `make docs` builds the manual with this file. hooks.py takes the navigation from docs/README.md.
site_name: cozy-etcd
site_url: !ENV [SITE_URL, "https://cozy-etcd.github.io/cozy-etcd/"]
repo_url: !ENV [SOURCE_URL, "https://github.com/cozy-etcd/cozy-etcd"]
docs_dir: ../../docs
exclude_docs: |
  *.go
hooks: [hooks.py]

strict: true
validation:
  omitted_files: ignore # hooks.py reports them, and says where to add them.
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  custom_dir: theme
  font: false # The theme would load its fonts from Google.
  icon:
    logo: material/database-clock
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections
    - navigation.tabs
    - search.highlight
extra_css: [assets/manual.css]
extra_javascript: [assets/search.js]

plugins:
  - search:
      # A search for maxCount also finds cozy-etcd.io/retention.maxCount.
      separator: '[\s\-,:=/()\[\]{}"]+|\.(?!\d)'

markdown_extensions:
  - pymdownx.betterem # The stars of a cron expression are not emphasis.
  - pymdownx.highlight
  - pymdownx.magiclink
  - pymdownx.superfences:
      custom_fences:
        - name: mermaid
          class: mermaid
          format: !!python/name:pymdownx.superfences.fence_code_format
  - sane_lists
  - toc:
      permalink: true
      # Headings get the same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
