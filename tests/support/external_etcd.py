"""Turn a plan into one for a cluster with external etcd."""

from dataclasses import replace

from kubectl_upgrade.planfile.plan import Plan


def with_external_etcd(plan: Plan) -> Plan:
    """The plan as if etcd ran outside the cluster."""
    entries = tuple(
        replace(
            entry,
            etcd_member="external",
            versions=replace(entry.versions, etcd="external"),
            manifests=replace(entry.manifests, etcd=None),
        )
        for entry in plan.control_planes
    )
    configuration = replace(plan.cluster_configuration, etcd="external")
    return replace(plan, control_planes=entries, cluster_configuration=configuration)
