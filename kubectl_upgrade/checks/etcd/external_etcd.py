"""Checks of an etcd that kubeadm does not manage."""

from collections.abc import Iterator, Mapping

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, merge_nodes
from kubectl_upgrade.decisions.quorum import survives_one_stop
from kubectl_upgrade.model.cluster.etcd import EtcdEndpoint, etcd_version
from kubectl_upgrade.model.facts import Facts, HostFacts
from kubectl_upgrade.model.host.packages import ImageSeen
from kubectl_upgrade.model.unknown import NOT_ASKED, Maybe, Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import etcd_repository, images_with

_OWN_BACKUP = "take a snapshot yourself before `apply`; a rollback then needs `--no-trial`"


@Check(levels=(Level.WARN,), reads=("kubeadm_config",), on_nodes=("external_etcd", "images"))
@merge_nodes
def external_etcd_backup(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """Every control plane can take a snapshot of an external etcd.

    Each control plane saves a snapshot using the API server's credentials, and a rollback first tests the earlier
    version on a fresh snapshot. This requires the etcd binaries, either installed on the node or from an image, and the
    permission to take a snapshot. Without them the upgrade still works, but its backups contain only files and
    kubeadm's API objects.
    """
    for name, host, endpoint in _endpoints(facts):
        if endpoint.authenticates:
            message = (
                "the external etcd has authentication enabled: the backup has no snapshot unless the API server's user "
                "has the root role, and no trial can run on a copy"
            )
            yield Finding(Level.WARN, message, name, _OWN_BACKUP)
        # `apply` does not probe images; the step reports this
        elif not endpoint.has_tools and host.images != NOT_ASKED:
            wanted = _images(facts, endpoint, context.versions[0])
            if not _can_pull_one(host.images, wanted):
                message = (
                    f"the backup may have no snapshot of the external etcd: etcd {endpoint.version} is not installed, "
                    f"and no image of it was found ({', '.join(wanted)})"
                )
                fix = f"install etcd, etcdctl and etcdutl of that minor in /usr/local/bin, or {_OWN_BACKUP}"
                yield Finding(Level.WARN, message, name, fix)


def snapshot_images(facts: Facts, version: Version) -> tuple[str, ...]:
    """The etcd images to look for: a control plane needs one of them for its backup before the hop to `version`."""
    without_tools = (endpoint for _, _, endpoint in _endpoints(facts) if not endpoint.has_tools)
    return tuple(dict.fromkeys(image for endpoint in without_tools for image in _images(facts, endpoint, version)))


def _endpoints(facts: Facts) -> Iterator[tuple[str, HostFacts, EtcdEndpoint]]:
    """For each control plane, the first endpoint that reported its version. node-answers reports the others."""
    for name, host in facts.known_hosts.items():
        if not isinstance(host.external_etcd, Unknown):
            endpoint = next((member for member in host.external_etcd if etcd_version(member.version)), None)
            if endpoint:
                yield name, host, endpoint


def _images(facts: Facts, endpoint: EtcdEndpoint, version: Version) -> tuple[str, ...]:
    """The images that lib/etcd-tools.sh tries: that of etcd's own version, and kubeadm's unless its minor is older."""
    rule, running = images_with(version), etcd_version(endpoint.version)
    tags = dict.fromkeys((f"{endpoint.version}-0", rule.etcd if rule else ""))
    usable = (tag for tag in tags if running and (tagged := etcd_version(tag)) and tagged.minors_above(running) >= 0)
    return tuple(f"{etcd_repository(facts.kubeadm_config)}:{tag}" for tag in usable)


def _can_pull_one(images: Maybe[Mapping[str, ImageSeen]], wanted: tuple[str, ...]) -> bool:
    return not isinstance(images, Unknown) and any(image in images and images[image].there for image in wanted)


@Check(levels=(Level.BLOCKER, Level.WARN), on_nodes=("etcd_services",), mandatory=True)
def etcd_services(facts: Facts, _: CheckContext) -> Iterator[Finding]:
    """An etcd cluster that runs as a service on the nodes keeps its quorum while one node is rebooted or updated.

    A drain does not move such a member, or one in a static pod that kubeadm does not manage. The plan maintains these
    nodes one at a time, and each node checks the quorum immediately before it reboots or installs updates. This check
    finds etcd clusters in which that quorum check can never pass.
    """
    for name, host in facts.known_hosts.items():
        if isinstance(host.etcd_services, Unknown):
            continue
        for service in host.etcd_services:
            member = f"the etcd member {service.peer_url}"
            if not service.voting:
                message = f"{member} did not return its member list, so a reboot might cost etcd its quorum"
                fix = (
                    "check the member's log; the list is requested from /members at its peer URL, using its own peer "
                    "certificate"
                )
                yield Finding(Level.BLOCKER, message, name, fix)
            elif service.voting == 1:
                yield Finding(Level.WARN, f"{member} is the only one: etcd is unavailable during a reboot", name)
            elif not survives_one_stop(service.voting, service.voting):
                message = f"{member} is one of {service.voting}: etcd loses its quorum when this node reboots"
                yield Finding(Level.BLOCKER, message, name, "add a third member, or plan without reboots and updates")
