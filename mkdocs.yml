# Configuration of the documentation site. `make site` builds it in site/.
site_name: kubectl upgrade-cp
site_description: Upgrade kubeadm clusters from a plan that you review first
repo_url: !ENV [REPOSITORY_URL, null]
hooks: [tools/repository_links.py]
validation:
  omitted_files: warn
  links: {anchors: warn, not_found: warn, unrecognized_links: warn, absolute_links: warn}
theme:
  name: material
  font: false   # do not load fonts from third-party servers
  features: [navigation.tabs, navigation.indexes, navigation.top, content.code.copy, search.highlight, toc.follow]
  palette:
  - media: "(prefers-color-scheme)"
    toggle: {icon: material/brightness-auto, name: Light}
  - media: "(prefers-color-scheme: light)"
    scheme: default
    primary: blue grey
    toggle: {icon: material/weather-sunny, name: Dark}
  - media: "(prefers-color-scheme: dark)"
    scheme: slate
    primary: blue grey
    toggle: {icon: material/weather-night, name: System default}
plugins: [search]
markdown_extensions:
- tables
- toc: {permalink: true}
- pymdownx.highlight
- pymdownx.superfences
nav:
- Home:
  - README.md
  - About the plugin: about.md
  - updating.md
- Guides:
  - Getting started:
    - guides/first-upgrade.md
    - guides/production.md
    - guides/install.md
  - Planning:
    - guides/versions.md
    - guides/policy.md
    - guides/packages.md
    - guides/hooks.md
  - During a run:
    - guides/stages.md
    - guides/control-planes.md
    - guides/workers.md
    - guides/health-gate.md
  - When something goes wrong:
    - guides/troubleshooting.md
    - guides/rollback.md
    - guides/recovery.md
  - Maintenance and automation:
    - guides/maintenance.md
    - guides/fleets.md
- Reference:
  - reference/commands.md
  - reference/checks.md
  - reference/steps.md
  - reference/rules.md
  - reference/plan-file.md
  - reference/output.md
  - reference/glossary.md
  - reference/tested.md
  - reference/benchmarks.md
- Internals:
  - internals/architecture.md
  - internals/extending.md
  - internals/testing.md
