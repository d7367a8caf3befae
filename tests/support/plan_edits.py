"""Risky edits of the example plans, as a person would make them in the file."""

import re
from pathlib import Path
from typing import NamedTuple

PLANS = Path(__file__).parents[2] / "plans"


class RiskyEdit(NamedTuple):
    replacements: list[tuple]
    """by regular expressions"""
    warnings: list[str]
    """the names of all warnings that it causes, in order"""
    words: tuple[str, ...] = ()
    """what else the first screen of the review has to say"""
    example: str = "three-control-planes"

    def text(self):
        text = (PLANS / f"{self.example}.yaml").read_text()
        for pattern, replacement in self.replacements:
            text, count = re.subn(pattern, replacement, text)
            assert count, pattern
        return text


def _stage(name):
    return rf"(?:  #.*\n)+  - stage: {name}\n(?:    .*\n)+"


def without_stage(name):
    return _stage(name), ""


def setting(step, fields, before=""):
    """Add fields to the `with` of each step whose name matches. `before`: a pattern from which to edit only one."""

    def add(found):
        return f"{found[1]}, with: {{{', '.join(filter(None, (found[2], fields)))}}}}}"

    return rf"({before}do: {step})(?:, with: \{{([^\n]*)\}})?\}}", add


def waiving(*checks, until="2099-12-31"):
    lines = "".join(f'- {{check: {check}, reason: accepted, until: "{until}"}}\n' for check in checks)
    return r"(?m)^(?=availability:)", f"waivers:\n{lines}"


_WITHOUT_ETCD = [without_stage("prepare-etcd"), without_stage("etcd-members")]
_ETCD_STEPS = ["removed/pull-etcd", "removed/replace-etcd"]

EDITS = {
    "etcd's patch upgrade removed": RiskyEdit(
        _WITHOUT_ETCD,
        ["blocker/etcd-minimum", "outdated-finding/etcd-minimum", *_ETCD_STEPS],
        ("outdated: this finding relies on the step replace-etcd",),
    ),
    "etcd's patch upgrade removed with its finding": RiskyEdit(
        [*_WITHOUT_ETCD, (r"- check: etcd-minimum\n(  .*\n)+", "")],
        ["blocker/etcd-minimum", "edited/preflight", *_ETCD_STEPS],
        ("stage etcd-members", "etcd-minimum removed", "unknown, because the findings were edited"),
    ),
    "expired waiver": RiskyEdit(
        [waiving("cgroup-v1", until="2020-01-01")], ["expired-waiver/cgroup-v1"], ("cgroup-v1 expired on 2020-01-01",)
    ),
    "blocker in the plan": RiskyEdit(
        [("result: warn", "result: blocker")], ["blocker/etcd-minimum", "edited/preflight"]
    ),
    "waiver of a finding removed": RiskyEdit(
        [(r"waivers:\n.*\n", ""), (r", ignorePreflightErrors: \[\w+\]", "")],
        ["blocker/cgroup-v1", "edited/ignorePreflightErrors"],
        example="with-a-waiver",
    ),
    "backup removed": RiskyEdit(
        [without_stage("backup")], ["no-backup"], ("cannot be rolled back", "stage backup", "v1.37.3/backup removed")
    ),
    "backup on one node only": RiskyEdit(
        [(r"(stage: backup\n    targets: )\[.*", r"\1[cp1]")], ["no-backup"], ("targets: cp1, cp2, cp3 -> cp1",)
    ),
    "backup moved last": RiskyEdit(
        [(rf"({_stage('backup')})((?:  .*\n)+)", r"\2\1")], ["no-backup"], ("not possible",)
    ),
    "all workers at once": RiskyEdit(
        [("maxUnavailable: 10%", "maxUnavailable: 100%")], ["max-unavailable"], ("maxUnavailable: 10% -> 100%",)
    ),
    "6 of 8 workers at once": RiskyEdit(
        [("maxUnavailable: 25%", 'maxUnavailable: "6"')], ["max-unavailable"], ("6 of 8",), "canary-and-window"
    ),
    "maxFailures: 10000": RiskyEdit(
        [("(maxUnavailable: .*)", r"\1\n    maxFailures: 10000")],
        ["max-failures"],
        ("maxFailures: 0 -> 10000",),
    ),
    "waits of 1 s": RiskyEdit(
        [(", timeoutSeconds: 690", ""), setting("wait-[a-z-]+", "timeoutSeconds: 1")],
        ["short-timeout"],
        ("wait-etcd 1 s",),
    ),
    "drains of 5 s, then skip the worker": RiskyEdit(
        [
            setting("drain-node", "timeoutSeconds: 5"),
            setting("drain-node", "onTimeout: skip-node", before="stage: workers\n(?s:.*?)"),
        ],
        ["short-timeout", "edited/onTimeout"],
        ("timeout 5 s", "2 h), then a worker is skipped", "timeoutSeconds: 900 -> 5", "onTimeout: stop -> skip-node"),
    ),
    "delete unmanaged pods": RiskyEdit(
        [setting("drain-node", "unmanagedPods: delete")], ["unmanaged-pods"], ("unmanagedPods: stop -> delete",)
    ),
    "workers' stage removed": RiskyEdit(
        [without_stage("workers")], ["nodes-left-behind"], ("w1, w2, w3", "3 not reaching v1.37.3")
    ),
    "drains removed with a waiver": RiskyEdit(
        [waiving("drain"), ("check: drain,", "check: drain, covers: all,"), (r".*do: (drain|uncordon)-node.*\n", "")],
        ["waiver/drain", "removed/drain-node", "removed/uncordon-node"],
        ("drain until 2099-12-31 (accepted)",),
    ),
    "trial removed": RiskyEdit([without_stage("trial")], ["removed/try-control-plane"], ("stage trial",)),
    "trial moved last": RiskyEdit([(rf"({_stage('trial')})((?:  .*\n)+)", r"\2\1")], ["moved/try-control-plane"]),
    "rollback without both trials": RiskyEdit(
        [without_stage("trial"), without_stage("last-trial")],
        ["removed/try-control-plane"],
        ("data written since the upgrade may be lost",),
        "rollback",
    ),
    "kubeadm-preflight removed": RiskyEdit([(r".*do: kubeadm-preflight.*\n", "")], ["removed/kubeadm-preflight"]),
    "test pod and checksums removed": RiskyEdit(
        [(r".*do: (try-pod|take-pod-baseline).*\n", ""), (r"(?s)# Compressed copy.*", "")],
        ["removed/take-pod-baseline", "removed/try-pod", "no-checksums"],
        ("unknown: the file's checksums are missing",),
    ),
    "w3 deleted from its pool": RiskyEdit([(r".*name: w3.*\n", "")], ["nodes-removed"], ("w3 removed",)),
    "three waivers until 2099": RiskyEdit(
        [waiving("stored-data-readable", "etcd-quota", "disruption-budgets")],
        ["waiver/stored-data-readable", "waiver/etcd-quota", "waiver/disruption-budgets"],
    ),
    "another imageRepository": RiskyEdit(
        [("imageRepository: registry.k8s.io", "imageRepository: images.example.org")],
        ["edited/clusterConfiguration"],
        ("imageRepository changed (now images.example.org)",),
    ),
    "another worker address": RiskyEdit(
        [(r"192\.0\.2\.102", "192.0.2.222")], ["edited/pools"], ("w2 changed (now address 192.0.2.222)",)
    ),
    "keepMajority: false": RiskyEdit([setting("drain-node", "keepMajority: false")], ["edited/keepMajority"]),
    "unfinishedWork: evict": RiskyEdit(
        [setting("drain-node", "unfinishedWork: evict")], ["edited/unfinishedWork"], ("wait -> evict",)
    ),
    "wait-then-evict": RiskyEdit([setting("drain-node", "unfinishedWork: wait-then-evict")], ["edited/unfinishedWork"]),
    "soak of 1 s": RiskyEdit(
        [("soakSeconds: 600", "soakSeconds: 1")], ["edited/soakSeconds"], ("600 -> 1",), "canary-and-window"
    ),
    "window moved into the day": RiskyEdit(
        [('"22:00", to: 04:00', '"09:00", to: "17:00"')], ["edited/window"], ("22:00 -> 09:00",), "canary-and-window"
    ),
    "forecast of 10 s": RiskyEdit([setting("forecast-drains", "limitSeconds: 10")], ["edited/limitSeconds"]),
    "recoveryLimitSeconds: 60": RiskyEdit(
        [("(?m)^hops:", "recoveryLimitSeconds: 60\nhops:")], ["edited/recoveryLimitSeconds"], ("1800 -> 60",)
    ),
    "another etcd tag": RiskyEdit([("tag: 3.6.11-0", "tag: 3.6.99-0")], ["edited/tag"]),
    "window removed": RiskyEdit([(r"    window: .*\n", "")], ["removed/window"], example="canary-and-window"),
    "workers' updates removed": RiskyEdit(
        [(r"(?s)(stage: workers\n.*?)    - \{do: install-updates[^\n]*\n", r"\1")],
        ["removed/install-updates"],
        ("(only on 3 of 6 nodes)",),
        "patch-night",
    ),
}
