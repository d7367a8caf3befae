# The documentation's site: `make site` writes it to site/.
site_name: kubectl upgrade-cp
site_description: Upgrade kubeadm clusters from a plan file that a person has reviewed
repo_url: !ENV [REPOSITORY_URL, null]
hooks: [tools/repository_links.py]
validation:
  omitted_files: warn
  links: {anchors: warn, not_found: warn, unrecognized_links: warn, absolute_links: warn}
theme:
  name: material
  font: false   # a page asks nobody but its own server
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
    toggle: {icon: material/weather-night, name: As the system}
plugins: [search]
markdown_extensions:
- tables
- toc: {permalink: true}
- pymdownx.highlight
- pymdownx.superfences
nav:
- Start:
  - index.md
  - How an upgrade goes: upgrade.md
  - Control planes: control-planes.md
  - Workers and drains: workers.md
  - The health gate: health-gate.md
  - Versions: versions.md
  - Coming from another tool: coming-from.md
- Operate:
  - When a run stops: troubleshooting.md
  - Rollback and backups: rollback.md
  - Recovery: recovery.md
  - Maintenance: maintenance.md
  - Installation, access, settings: access.md
  - Packages: packages.md
  - Your own scripts: hooks.md
  - Review and reports: review.md
  - MachineDeployments: machine-deployments.md
- Reference:
  - The plan file: plan-file.md
  - Plan reference: plan-reference.md
  - Steps: steps.md
  - Checks: checks.md
  - Kubernetes minors: rules.md
- Inside:
  - Internals: internals.md
  - What was tested: tested.md
  - Benchmarks: benchmarks.md
