"""What runs of this tool have left on a node: fence, units, their output, and backups."""

import json
import re
from base64 import b64decode
from dataclasses import replace

from kubectl_upgrade.facts.hosts.lines import Lines, parser
from kubectl_upgrade.facts.hosts.rendered import manifest_digests
from kubectl_upgrade.facts.kubeadm.cluster_configuration import kubeadm_config
from kubectl_upgrade.facts.kubeadm.config_maps import settings_of
from kubectl_upgrade.model.cluster.kubeadm_config import KubeadmConfig
from kubectl_upgrade.model.errors import PreflightError
from kubectl_upgrade.model.host.configuration import Settings
from kubectl_upgrade.model.names import PREPARE_RUN_ID
from kubectl_upgrade.model.plan.types import VERSION
from kubectl_upgrade.model.run.node_records import (
    Backup,
    RepairCopy,
    RunRecord,
    SavedConfigMaps,
    UnitRecord,
)
from kubectl_upgrade.model.unknown import Maybe, Unknown
from kubectl_upgrade.text.formatting import visible
from kubectl_upgrade.text.parse_errors import ParseError
from kubectl_upgrade.world import FactOutput, Json

# the id appears in commands that users are told to run
_RUN = re.compile(r"[0-9a-f]{32}")


@parser
def run(lines: Lines) -> RunRecord:
    """What a run of this tool has left on a node."""
    units = tuple(_unit(line) for line in lines.all("unit"))
    if not lines.all("fence"):
        return RunRecord(run="", epoch=0, owner="", units=units)
    # The fence, `RUN_ID EPOCH OWNER`, says which run may change the node. That of `prepare` counts as none.
    holder, epoch, owner = lines.one("fence").split(" ")
    if not _RUN.fullmatch(holder):
        raise ParseError(f"the fence has the invalid run id {holder!r}")
    if holder == PREPARE_RUN_ID:
        holder, epoch, owner = "", "0", ""
    manifests = dict(_pair(line) for line in lines.all("manifest"))
    return RunRecord(
        run=holder,
        epoch=int(epoch),
        owner=owner,
        units=units,
        manifests=manifests,
        stepped_back=tuple(lines.all("stepped-back")),
        unfinished_replacement="unfinished" in lines.all("replacement"),
    )


def _pair(line: str) -> tuple[str, str]:
    component, value = line.split(" ")
    return component, value


def _unit(line: str) -> UnitRecord:
    """Parse `UNIT STATE EXIT_CODE STARTED ACTION...`. The exit code is only read in the state `exited`."""
    unit, state, code, started, *action = line.split(" ")
    match state:
        case "running" | "interrupted":
            return UnitRecord(unit=unit, state=state, exit_code=None, started=int(started), action=tuple(action))
        case "exited":
            return UnitRecord(unit=unit, state=state, exit_code=int(code), started=int(started), action=tuple(action))
        case _:
            raise ParseError(f"unit {unit} is {state!r}")


@parser
def last_output(lines: Lines) -> tuple[str, ...]:
    """The end of what the newest action on a node printed."""
    return tuple(visible(line) for line in lines.all("line"))


def evidence(output: FactOutput) -> str | Unknown:
    """Diagnostics from a node after a failed step, as text.

    It has no control characters, which could change a terminal. Unknown when the script printed nothing.
    """
    text = "\n".join(visible(line) for line in output.text.splitlines())
    return (
        f"{text}\n" if text.strip() else Unknown(f"the script printed nothing and exited with code {output.exit_code}")
    )


# the name becomes an argument of an action, so other characters are not accepted
_NAME = re.compile(rf"[0-9a-f]{{8}}-{VERSION.regex}(\.partial)?")


@parser
def backups(lines: Lines) -> tuple[Backup, ...]:
    """The backups on a control plane, oldest first."""
    listed = [_backup(*line.split(" ")) for line in lines.all("backup")]
    listed += [_incomplete(*line.split(" ")) for line in lines.all("incomplete")]
    on_demand, uploads = set(lines.all("on-demand")), set(lines.all("uploads"))
    listed = [replace(backup, on_demand=backup.name in on_demand, uploads=backup.name in uploads) for backup in listed]
    return tuple(sorted((backup for backup in listed if _NAME.fullmatch(backup.name)), key=lambda backup: backup.made))


def _backup(  # noqa: PLR0913, PLR0917 - the words of a line
    name: str, made: str, kib: str, objects: str, apiserver: str, etcd: str, emulating: str = ""
) -> Backup:
    return Backup(
        name=name,
        made=int(made),
        kib=int(kib),
        objects=objects == "yes",
        images={"kube-apiserver": apiserver, "etcd": etcd},
        emulating=emulating == "emulating",
    )


def _incomplete(name: str, made: str, kib: str) -> Backup:
    return Backup(name=name, made=int(made), kib=int(kib), complete=False)


_REPAIR_COPY = re.compile(r"repair-(etcd|certificates|kubelet)-[0-9a-fT-]{8,19}")


@parser
def repair_copies(lines: Lines) -> tuple[RepairCopy, ...]:
    """What repairs have kept on a control plane."""
    return tuple(
        RepairCopy(name=name, made=int(made), kib=int(kib), path=visible(path))
        for name, made, kib, path in (line.split(" ", 3) for line in lines.all("copy"))
        if _REPAIR_COPY.fullmatch(name)
    )


@parser
def saved_config_maps(lines: Lines) -> SavedConfigMaps:
    """kubeadm's ConfigMaps and add-ons, as a backup holds them."""
    settings: dict[str, Maybe[Settings]] = {}
    configuration: Maybe[KubeadmConfig] = SavedConfigMaps().configuration
    for name, encoded in map(_pair, (*lines.all("config-map"), *lines.all("workload"))):
        try:
            config_map = json.loads(b64decode(encoded, validate=True))
            settings[name] = settings_of(name, config_map)
            if name == "kubeadm-config":
                configuration = _configuration(config_map)
        except ValueError, RecursionError:
            settings[name] = Unknown(f"{name} in the backup is not JSON, or too large")
    return SavedConfigMaps(settings=settings, configuration=configuration, manifest_digests=manifest_digests(lines))


def _configuration(config_map: Json) -> Maybe[KubeadmConfig]:
    try:
        return kubeadm_config(config_map)
    except PreflightError as error:
        return Unknown(error.message)
