"""Checks of CoreDNS."""

import re
from collections.abc import Iterator, Mapping
from itertools import pairwise
from typing import NamedTuple

from kubectl_upgrade.checks.base import Check, CheckContext, Finding, Level, first_kubeadm_minor
from kubectl_upgrade.checks.configuration.config_maps import how_to_disable
from kubectl_upgrade.model.cluster.kubeadm_config import AddOns, Broken, Corefile, KubeadmConfig
from kubectl_upgrade.model.facts import Facts
from kubectl_upgrade.model.unknown import Unknown
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules import images_with, rules_for

_TAG = re.compile(r"v?(\d+)\.(\d+)\.(\d+)")
_EDIT = "kubectl -n kube-system edit cm coredns"
# earlier kubeadms migrate the Corefile to their default CoreDNS even if dns.imageTag is set
# (https://github.com/kubernetes/kubernetes/pull/140280)
_FOLLOWS_TAG_SINCE = 38


class _Migration(NamedTuple):
    """The CoreDNS to which the kubeadm of one hop migrates the Corefile."""

    minor: int
    release: Version | None
    sure: bool
    """False if that kubeadm is not in the rules, so that `release` and the lists in this module are only a guess"""


@Check(
    levels=(Level.BLOCKER, Level.WARN),
    reads=("kubeadm_config", "add_ons"),
    kubeadm_errors=("CoreDNSMigration", "CoreDNSUnsupportedPlugins"),
    only_upgrades=True,
    partly_mandatory=True,
    waives_warnings=True,
)
def coredns_migratable(facts: Facts, context: CheckContext) -> Iterator[Finding]:
    """kubeadm can migrate the Corefile to the CoreDNS that it installs.

    A `template` plugin in the Corefile is enough to make kubeadm fail with `[ERROR CoreDNSUnsupportedPlugins]`, after
    all nodes have been prepared. A CoreDNS release that kubeadm does not know is worse: if the preflight errors are
    ignored, the upgrade fails while upgrading the add-ons on the last control plane (phases/addons/dns/dns.go,
    isCoreDNSConfigMapMigrationRequired). That blocker can therefore only be waived if kubeadm-config disables DNS.
    A patch release that this tool does not know may come with another CoreDNS, so it only gets warnings.
    """
    answers = facts.add_ons
    corefile = answers.corefile if isinstance(answers, AddOns) else answers
    if isinstance(corefile, Unknown):
        message = f"could not check whether kubeadm can migrate the Corefile: {corefile.reason}"
        yield Finding(Level.WARN, message, waivable=False)
    elif isinstance(corefile, Broken):
        fix = f"correct it: {_EDIT}"
        yield Finding(
            Level.BLOCKER, f"kubeadm cannot read the ConfigMap coredns: {corefile.why}", fix=fix, waivable=False
        )
    elif corefile is None:
        yield _absent(facts.kubeadm_config)
    elif isinstance(answers, AddOns):
        yield from _present(facts, context, answers, corefile)


def _absent(config: KubeadmConfig) -> Finding:
    """The blocker for a missing ConfigMap coredns, which kubeadm looks for even if kubeadm-config disables DNS."""
    message = "the ConfigMap coredns does not exist, which kubeadm treats like an unknown CoreDNS version"
    if config.dns_disabled:
        return Finding(
            Level.BLOCKER, message, fix="waive this check: with `dns: {disabled: true}`, kubeadm does not manage DNS"
        )
    fix = (
        f"if the cluster uses another DNS server, {how_to_disable(config, 'dns')}, so that kubeadm does not install "
        "CoreDNS as well; then waive this check"
    )
    return Finding(Level.BLOCKER, message, fix=fix)


def _present(facts: Facts, context: CheckContext, answers: AddOns, corefile: Corefile) -> Iterator[Finding]:
    """Report the first blocker, or else the first warning, that any hop's kubeadm has with the existing CoreDNS."""
    images = answers.dns_images
    if isinstance(images, Unknown):
        yield Finding(Level.WARN, f"could not determine the running CoreDNS version: {images.reason}", waivable=False)
        return
    if not corefile.closed:
        yield Finding(Level.BLOCKER, "the Corefile has unbalanced braces, so CoreDNS cannot start", fix=_EDIT)
    if len(images) != 1:
        yield Finding(
            Level.BLOCKER,
            f"{len(images)} Deployments in kube-system are labelled k8s-app=kube-dns, but kubeadm expects one",
            fix="remove the label from those that are not the cluster's CoreDNS" if images else "restore CoreDNS",
            waivable=facts.kubeadm_config.dns_disabled,
        )
        return
    lines = range(first_kubeadm_minor(facts, context), context.target.minor + 1)
    chosen = {version.minor: version for version in context.versions}
    hops = [_migration(facts.kubeadm_config, line, chosen.get(line)) for line in lines]
    problems = list(_migration_problems(facts, images[0], corefile, hops[0]))
    # in later hops, each kubeadm finds the CoreDNS version that the previous one installed
    for before, hop in pairwise(hops):
        if hop.release is None or hop.release != before.release:
            problems += _plugins(corefile, hop)
    blockers = [problem for problem in problems if problem.level is Level.BLOCKER]
    yield from (blockers or problems)[:1]


def _migration(config: KubeadmConfig, minor: int, version: Version | None) -> _Migration:
    """The CoreDNS that this minor's kubeadm migrates to. `version` is None while no patch release is chosen."""
    rule = images_with(version) if version else None
    release = _release(f"coredns:{rule.coredns}") if rule else shipped_with(minor)
    if minor >= _FOLLOWS_TAG_SINCE:
        release = _release(f"coredns:{config.dns_image_tag}") or release
    return _Migration(minor, release, sure=rule is not None and release is not None and release <= _NEWEST_KNOWN)


def _migration_problems(facts: Facts, image: str, corefile: Corefile, hop: _Migration) -> Iterator[Finding]:
    """Problems that the kubeadm of this hop has with the running CoreDNS."""
    release = _release(image)
    unknown = _why_unsupported(release, hop.release)
    if unknown and not hop.sure:
        yield Finding(
            Level.WARN,
            f"could not check whether kubeadm can upgrade from CoreDNS {image}: this version of upgrade-cp does not "
            f"know which CoreDNS releases the chosen kubeadm v1.{hop.minor} supports",
            fix="if kubeadm installed that CoreDNS, nothing needs to change; otherwise kubeadm's preflight checks may "
            "stop the run before the control plane is upgraded",
            waivable=facts.kubeadm_config.dns_disabled,
        )
    elif release is None or unknown:
        yield Finding(
            Level.BLOCKER,
            f"kubeadm v1.{hop.minor} cannot upgrade from CoreDNS {image}: {unknown or 'its tag is not a version'}",
            fix="set the image of the Deployment coredns to a release that this kubeadm knows, using its standard tag",
            waivable=facts.kubeadm_config.dns_disabled,
        )
    elif release != hop.release:
        yield from _plugins(corefile, hop)


def _release(image: str) -> Version | None:
    """Parse the release from the image's tag, which may be followed by a digest."""
    match = _TAG.fullmatch(image.partition("@")[0].rpartition("/")[2].partition(":")[2])
    return Version(int(match[1]), int(match[2]), int(match[3])) if match else None


def _why_unsupported(release: Version | None, shipped: Version | None) -> str:
    """Why a kubeadm that installs `shipped` cannot upgrade from `release`; empty if no reason is known."""
    if release is None or release == shipped:
        return ""
    if shipped is not None and release > shipped:
        return f"it installs {shipped}, and cannot migrate a Corefile to an older release"
    return "it does not know that release" if release <= _NEWEST_KNOWN and release not in _KNOWN else ""


def _plugins(corefile: Corefile, hop: _Migration) -> Iterator[Finding]:
    """Report the plugins and options in the Corefile that kubeadm's migration library does not know."""
    unsupported = sorted({plugin.name for plugin in corefile.plugins} - _PLUGINS.keys())
    unsupported += sorted(
        {
            f"{plugin.name} {option}"
            for plugin in corefile.plugins
            if plugin.name in _PLUGINS
            for option in plugin.options
            if not re.search(_PLUGINS[plugin.name], option)
        }
    )
    if unsupported:
        yield Finding(
            Level.BLOCKER if hop.sure else Level.WARN,
            f"kubeadm v1.{hop.minor} {'cannot' if hop.sure else 'may be unable to'} migrate these parts of the "
            f"Corefile: {', '.join(unsupported)}",
            fix="check the release notes of the new CoreDNS version, then waive this check: kubeadm leaves these "
            "parts unchanged",
        )


def shipped_with(minor: int) -> Version | None:
    """The CoreDNS that this minor's newest known kubeadm installs; None if it is unknown, or newer than this list."""
    rules = rules_for(Version(1, minor, 0))
    if rules is None or not rules.images:
        return None
    release = Version.parse(rules.images[-1].coredns)
    return release if release <= _NEWEST_KNOWN else None


# The CoreDNS releases and plugins that kubeadm's migration library knows, up to CoreDNS 1.15.0
# (https://github.com/coredns/corefile-migration v1.0.36, in kubeadm 1.38).
_NEWEST_KNOWN = Version(1, 15, 0)
# minor of CoreDNS 1 → its known patches
_PATCHES = {
    1: (3, 4),
    2: (0, 1, 2, 3, 4, 5, 6),
    3: (0, 1),
    4: (0,),
    5: (0, 1, 2),
    6: (0, 1, 2, 3, 4, 5, 6, 7, 9),
    7: (0, 1),
    8: (0, 3, 4, 5, 6, 7),
    9: (0, 1, 2, 3, 4),
    10: (0, 1),
    11: (0, 1, 3, 4),
    12: (0, 1, 2, 3, 4),
    13: (0, 1, 2),
    14: (0, 1, 2, 3, 4, 6, 7),
    15: (0,),
}
_KNOWN = frozenset(Version(1, minor, patch) for minor, patches in _PATCHES.items() for patch in patches)
# plugin → a regular expression for its known options, the same in all releases since 1.12.0. `answer name` of `rewrite`
# is missing: the library lists it, but compares only the first word and so does not recognise it
_ADDRESSES = r"\d{1,3}\.\d{1,3}\.\d{1,3}\.\d{1,3}|[0-9A-Fa-f]{1,4}:[:0-9A-Fa-f]+:[0-9A-Fa-f]{1,4}"
_PLUGINS: Mapping[str, str] = {
    # `^(?!)` never matches: such a plugin has no known option
    "autopath": r"^(?!)",
    "cache": r"^(denial|disable|keepttl|prefetch|serve_stale|servfail|success)$",
    "errors": r"^(consolidate|stacktrace)$",
    "forward": r"^(except|expire|failfast_all_unhealthy_upstreams|force_tcp|health_check|max_concurrent|max_fails|next|"
    r"policy|prefer_udp|tls|tls_servername)$",
    "health": r"^lameduck$",
    "hosts": rf"^(fallthrough|no_reverse|reload|ttl)$|{_ADDRESSES}",
    "k8s_external": r"^(apex|fallthrough|ttl)$",
    "kubernetes": r"^(endpoint|endpoint_pod_names|fallthrough|ignore|kubeconfig|labels|namespaces|noendpoints|pods|tls|"
    r"ttl)$",
    "loadbalance": r"^(?!)",
    "log": r"^class$",
    "loop": r"^(?!)",
    "prometheus": r"^(?!)",
    "ready": r"^(?!)",
    "reload": r"^(?!)",
    "rewrite": r"^(class|cname_target|edns0|name|ttl|type)$",
    "transfer": r"^to$",
}
