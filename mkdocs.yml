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
- Getting started:
  - index.md
  - How do I …: how-do-i.md
  - Your first upgrade: first-upgrade.md
  - Installation, access, settings: access.md
  - Coming from another tool: coming-from.md
- Concepts:
  - How an upgrade works: upgrade.md
  - What a plan changes: changes.md
  - Control plane nodes: control-planes.md
  - Workers and drains: workers.md
  - The drain forecast: forecast.md
  - The health gate: health-gate.md
  - Versions: versions.md
- Tasks:
  - Troubleshooting: troubleshooting.md
  - Rollback and backups: rollback.md
  - Disaster recovery: recovery.md
  - Maintenance: maintenance.md
  - Upgrading containerd: containerd.md
  - Packages and binaries: packages.md
  - Add-ons and removed APIs: add-ons.md
  - Hooks: hooks.md
  - Policy files and pools: policy.md
  - Review and reports: review.md
  - What prepare shows: differences.md
  - Fleets: fleets.md
  - Campaigns, Jobs and CI: campaigns.md
  - MachineDeployments: machine-deployments.md
- Reference:
  - The plan file: plan-file.md
  - Plan reference: plan-reference.md
  - Steps: steps.md
  - Checks: checks.md
  - Kubernetes minor versions: rules.md
- Development:
  - Internals: internals.md
  - What was tested: tested.md
  - Benchmarks: benchmarks.md
