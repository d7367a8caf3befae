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
  - Update from an earlier commit: updating.md
- Guides:
  - Getting started:
    - Your first upgrade: guides/first-upgrade.md
    - Upgrade a production cluster: guides/production.md
    - Installation: guides/install.md
  - Planning:
    - Versions: guides/versions.md
    - Policy files and pools: guides/policy.md
    - Workers, canaries and windows: guides/workers.md
    - Packages and binaries: guides/packages.md
    - Hooks: guides/hooks.md
  - When something goes wrong:
    - Troubleshooting: guides/troubleshooting.md
    - Rollback and backups: guides/rollback.md
    - Disaster recovery: guides/recovery.md
  - Maintenance and automation:
    - Maintenance: guides/maintenance.md
    - Fleets: guides/fleets.md
- Reference:
  - Commands: reference/commands.md
  - Glossary: reference/glossary.md
  - Output for scripts: reference/output.md
  - Files:
    - The plan file: reference/plan-file.md
    - Plan reference: reference/plan-reference.md
  - Before an upgrade:
    - Checks: reference/checks.md
    - Kubernetes minor versions: reference/rules.md
  - During an upgrade:
    - Stages and their duration: guides/stages.md
    - Steps: reference/steps.md
    - Control plane nodes: guides/control-planes.md
    - The health gate: guides/health-gate.md
  - What was tested: reference/tested.md
  - Benchmarks: reference/benchmarks.md
- Internals:
  - Architecture: internals/architecture.md
  - Extending the plugin: internals/extending.md
  - The test suites: internals/testing.md
