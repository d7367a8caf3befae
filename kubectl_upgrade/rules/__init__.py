"""The rules for upgrades to each Kubernetes minor version, from one file per version, such as `1.35.yaml`."""

from collections.abc import Mapping
from functools import cache
from importlib import resources

from kubectl_upgrade.documents.codec import decoder
from kubectl_upgrade.documents.problem import Problem
from kubectl_upgrade.documents.yaml import DocumentError, read_yaml
from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.names import CONTROL_PLANE_COMPONENTS
from kubectl_upgrade.model.plan.inventory import ClusterConfiguration
from kubectl_upgrade.model.versions import Version
from kubectl_upgrade.rules.rule_types import BadPatch, Hazard, ImagesRule, KubeletConversion, Note, Rules


@cache
def known_minors() -> tuple[str, ...]:
    """Minors that have a file, lowest first: `("1.34", "1.35")`."""
    names = (entry.name for entry in resources.files(__name__).iterdir())
    minors = (name.removesuffix(".yaml") for name in names if name.endswith(".yaml"))
    return tuple(sorted(minors, key=_order))


def oldest_supported() -> Version:
    """The oldest version from which a cluster can be upgraded to the next minor."""
    major, minor = _order(known_minors()[0])
    return Version(major, minor - 1, 0)


def rules_for(version: Version) -> Rules | None:
    """The rules of this version's minor; None when it is unknown."""
    return _load(version.line.removeprefix("v"))


def images_with(version: Version) -> ImagesRule | None:
    """The image tags that this release of kubeadm uses; None if they are not known."""
    rules = rules_for(version)
    return next((rule for rule in rules.images if rule.first <= version <= rule.last), None) if rules else None


def known_defect(version: Version) -> BadPatch | None:
    """Why this release breaks clusters; None unless it is known to, or if a trial prevents that."""
    rules = rules_for(version)
    if rules is None:
        return None
    return next((bad for bad in rules.bad_patches if bad.version == version and not bad.found_by_trial), None)


def rules_between(current: Version, target: Version) -> tuple[Rules, ...]:
    """The rules of every known minor after the current one up to the target's, lowest first; none within a minor.

    A component that skips a minor, as a kubelet may, must meet its rules too.
    """
    above, up_to = (current.major, current.minor), (target.major, target.minor)
    return tuple(rules for minor in known_minors() if above < _order(minor) <= up_to and (rules := _load(minor)))


def rules_up_to(target: Version) -> tuple[Rules, ...]:
    """The rules of every known minor up to the target's, lowest first."""
    return rules_between(Version(1, 0, 0), target)


def etcd_after(member: Version, current: Version, later: Version) -> Version:
    """The oldest version that an etcd member can have after kubeadm has upgraded its cluster to a later version.

    Each minor with a rule for etcd installs the next minor of etcd, unless kubeadm-config pins the tag.
    """
    for rules in rules_between(current, later):
        if rules.etcd and rules.etcd.minimum.line == member.line:
            member = Version(member.major, member.minor + 1, 0)
    return member


def missed_conversions(kubelet: Version, target: Version) -> tuple[KubeletConversion, ...]:
    """The conversions that a node would miss if this kubelet were replaced directly by the target's."""
    conversions = (conversion for rules in rules_between(kubelet, target) for conversion in rules.kubelet_conversions)
    return tuple(
        conversion for conversion in conversions if _order(conversion.required_by) <= (target.major, target.minor)
    )


def may_skip_drain(kubelet: Version, to: Version) -> bool:
    """Whether `--no-drain` allows this change of a kubelet: within a minor, or a tested upgrade to the next one."""
    rules = rules_for(to)
    return kubelet.line == to.line or (to.minors_above(kubelet) == 1 and rules is not None and rules.undrained.tested)


def hazards_between(kubelet: Version, to: Version) -> tuple[Hazard, ...]:
    """What can happen to running pods when their kubelet is replaced with a newer one."""

    def hazards_of(version: Version) -> list[Hazard]:
        rules = rules_for(version)
        hazards = rules.undrained.hazards if rules else ()
        return [hazard for hazard in hazards if hazard.first <= version <= (hazard.last or version)]

    known = {hazard.pods for hazard in hazards_of(kubelet)}
    return tuple(hazard for hazard in hazards_of(to) if not (hazard.once and hazard.pods in known))


def notes_between(current: Version, target: Version) -> tuple[Note, ...]:
    """The notes that apply to an upgrade, without duplicates: several minor versions may get the same change."""
    minors = filter(None, (rules_for(current), *rules_between(current, target)))
    notes = [note for rules in minors for note in rules.notes]
    met = {note.what for note in notes if note.since <= current}
    new = {note.what: note for note in reversed(notes) if current < note.since <= target and note.what not in met}
    return tuple(reversed(new.values()))


def read_rules(data: bytes, name: str) -> Rules:
    """Read the file of a minor. ValueError names every problem with its line."""
    return read_document(Rules, data, name)


def read_document[T](kind: type[T], data: bytes, name: str) -> T:
    """Read a file of this package as an instance of `kind`. ValueError names every problem with its line."""
    try:
        document = read_yaml(data, anchors=True)
    except DocumentError as error:
        raise ValueError(f"{name}:{error}") from error
    problems: list[Problem] = []
    rules: T = decoder(kind)(document.data, (), problems)
    if problems:
        raise ValueError("\n".join(document.located(problems, name, "rules")))
    return rules


@cache
def _load(minor: str) -> Rules | None:
    if minor not in known_minors():
        return None
    name = f"{minor}.yaml"
    return read_rules(resources.files(__name__).joinpath(name).read_bytes(), name)


def _order(minor: str) -> tuple[int, int]:
    major, _, number = minor.partition(".")
    return int(major), int(number)


OFFICIAL_REGISTRY = "registry.k8s.io"
# as the cluster has them, or as a plan pins them
type ImageSettings = KubeadmConfig | ClusterConfiguration


def needed_images(config: ImageSettings, version: Version, listed: Mapping[str, str] | None = None) -> tuple[str, ...]:
    """Images of Kubernetes itself, tagged with its version, and all others whose tags are known.

    `listed`: image name → tag, according to the kubeadm of that version. It takes the place of the rules.
    """
    repository = config.image_repository
    own = list(CONTROL_PLANE_COMPONENTS)
    if not config.proxy_disabled:
        own.append("kube-proxy")
    images = [f"{repository}/{name}:{version}" for name in own]
    images += [f"{_repositories(config)[name]}:{tag}" for name, tag in _tags(config, version, listed).items() if tag]
    return tuple(images)


def is_worker_image(image: str) -> bool:
    """Whether workers need this one of the `needed_images` too."""
    return image.rpartition("/")[2].partition(":")[0] in {"kube-proxy", "coredns", "pause"}


def unknown_images(config: ImageSettings, version: Version, listed: Mapping[str, str] | None = None) -> tuple[str, ...]:
    """Names of the images whose tags only kubeadm of that version knows: `("etcd", "pause")`."""
    return tuple(name for name, tag in _tags(config, version, listed).items() if not tag)


def etcd_repository(config: ImageSettings) -> str:
    """Where kubeadm finds etcd: `registry.k8s.io/etcd`."""
    return _repositories(config)["etcd"]


def repository_field(config: ImageSettings, image: str) -> str:
    """The field of ClusterConfiguration that says where kubeadm finds this one of the `needed_images`."""
    name, repositories = image.rpartition(":")[0], _repositories(config)
    if name == repositories["etcd"] and config.etcd_image_repository != "none":
        return "etcd.local.imageRepository"
    if name == repositories["coredns"] and config.dns_image_repository != "none":
        return "dns.imageRepository"
    return "imageRepository"


def _tags(config: ImageSettings, version: Version, listed: Mapping[str, str] | None) -> dict[str, str]:
    rule = images_with(version)
    default = listed or ({"coredns": rule.coredns, "etcd": rule.etcd, "pause": rule.pause} if rule else {})
    tags = {} if config.dns_disabled else {"coredns": _given(config.dns_image_tag, default.get("coredns", ""))}
    if config.etcd == "stacked":
        tags["etcd"] = _given(config.etcd_image_tag, default.get("etcd", ""))
    return {**tags, "pause": default.get("pause", "")}


def _repositories(config: ImageSettings) -> dict[str, str]:
    repository = config.image_repository
    dns = _given(config.dns_image_repository, repository)
    return {
        "coredns": f"{dns}/coredns/coredns" if dns == OFFICIAL_REGISTRY else f"{dns}/coredns",
        "etcd": f"{_given(config.etcd_image_repository, repository)}/etcd",
        "pause": f"{repository}/pause",
    }


def _given(setting: str, default: str) -> str:
    return default if setting == "none" else setting
