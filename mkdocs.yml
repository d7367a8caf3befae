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
    - Access and settings: guides/access.md
    - Coming from another tool: guides/coming-from.md
  - Planning:
    - Versions: guides/versions.md
    - Policy files and pools: guides/policy.md
    - Workers, canaries and windows: guides/workers.md
    - Add-ons and removed APIs: guides/add-ons.md
    - Packages and binaries: guides/packages.md
    - Air-gapped clusters: guides/air-gap.md
    - MachineDeployments: guides/machine-deployments.md
    - Hooks: guides/hooks.md
    - Review and reports: guides/review.md
    - Prepare an upgrade: guides/prepare.md
  - When something goes wrong:
    - Troubleshooting: guides/troubleshooting.md
    - Take over a run: guides/take-over.md
    - Rollback and backups: guides/rollback.md
    - Disaster recovery: guides/recovery.md
  - Maintenance and automation:
    - Maintenance: guides/maintenance.md
    - Upgrading containerd: guides/containerd.md
    - Upgrade CRI-O: guides/cri-o.md
    - Upgrade an external etcd: guides/external-etcd.md
    - Migrate kube-proxy from IPVS: guides/ipvs.md
    - Campaigns, Jobs and CI: guides/campaigns.md
    - Fleets: guides/fleets.md
- Reference:
  - Commands: reference/commands.md
  - Glossary: reference/glossary.md
  - Exit codes: reference/exit-codes.md
  - Accepting a risk: reference/accepting-risks.md
  - Warnings of a review: reference/warnings.md
  - Output for scripts: reference/output.md
  - Files:
    - The policy file: reference/policy-file.md
    - The plan file: reference/plan-file.md
    - Plan reference: reference/plan-reference.md
    - Compatibility: reference/compatibility.md
  - Before an upgrade:
    - Checks: reference/checks.md
    - Kubernetes minor versions: reference/rules.md
    - The differences that prepare shows: reference/differences.md
    - The drain forecast: reference/forecast.md
    - Add-ons and webhooks: reference/add-on-checks.md
    - Package sources: reference/package-sources.md
  - During an upgrade:
    - Stages and their duration: reference/stages.md
    - Steps: reference/steps.md
    - What a plan changes: reference/changes.md
    - Control plane nodes: reference/control-planes.md
    - API availability: reference/api-availability.md
    - Drains: reference/drains.md
    - The health gate: reference/health-gate.md
    - How hooks are run: reference/hook-interface.md
    - Rollouts of MachineDeployments: reference/rollouts.md
  - Other operations:
    - Backups and rollbacks: reference/backups.md
    - How repairs work: reference/repairs.md
    - containerd upgrades: reference/containerd-upgrades.md
    - Campaigns and directories: reference/unattended.md
  - What was tested: reference/tested.md
  - Benchmarks: reference/benchmarks.md
- Internals:
  - Architecture: internals/architecture.md
  - A worker's path through apply: internals/worker-path.md
  - Extending the plugin: internals/extending.md
  - Shell scripts for nodes: internals/shell.md
  - The rules of the health gate: internals/health-rules.md
  - How connections are held: internals/holding-connections.md
  - The test suites: internals/testing.md
  - The proof: internals/proof.md
  - Test results: internals/test-results.md
  - Other measurements: internals/measurements.md
  - Releases: internals/releases.md
