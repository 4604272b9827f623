# The manual's site. tools/site builds it.
site_name: muster
docs_dir: ../../Sources/Manual
site_dir: ../../.build/site
# It takes the navigation from the manual's index.
hooks: [hooks.py]

theme:
  name: material
  # Otherwise each page loads fonts from Google. With `repo_url`, it would also call GitHub.
  font: false
  features: [navigation.footer, content.code.copy, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: blue grey}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: blue grey}

plugins:
  - search:
      # By default, one common word in a heading outweighs all the others in a text.
      fields: {title: {boost: 5}}
      # So that a word is found within a flag or a path.
      separator: '[\s\-,:=/.()"`]+'

markdown_extensions:
  - pymdownx.superfences
  - toc: {permalink: true}

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
