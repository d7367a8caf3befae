"""The lab's commands, each in a small function."""

import argparse
import contextlib
import json
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Sequence
from pathlib import Path

from tests.lab import etcd_data, host_packages, kubeadm_suite, minors, rootfs, second
from tests.lab.errors import LabError
from tests.lab.hold import refuse_if_held
from tests.lab.lab import Lab
from tests.lab.layouts import LAYOUTS
from tests.lab.packages import FAMILIES
from tests.lab.place import Place
from tests.lab.spec import DEFAULT_VERSION, LAYOUT_PACKAGES, UBUNTU_LAYOUTS, Spec
from tests.lab.versions import Version

Command = Callable[[argparse.Namespace], int]


def main(words: Sequence[str]) -> int:
    """Run a command. Returns 1 if it failed."""
    args = _parser().parse_args(words)
    command: Command = args.command
    try:
        return command(args)
    except (LabError, ValueError) as error:
        sys.stderr.write(f"lab: {error}\n")
        return 1


def _packages(_: argparse.Namespace) -> int:
    host_packages.install()
    return 0


def _build(args: argparse.Namespace) -> int:
    lab = Lab(_spec(args))
    lab.build()
    if max(lab.spec.versions).minor_name == minors.USUAL:
        kubeadm_suite.build(lab.cache)
    return 0


def _up(args: argparse.Namespace) -> int:
    lab = Lab(_spec(args))
    lab.up()
    sys.stdout.write(f"export KUBECONFIG={lab.kubeconfig}\nssh -F {lab.ssh_config} {lab.nodes[0].name}\n")
    return 0


def _down(args: argparse.Namespace) -> int:
    Lab(Spec()).down(all_of_it=args.all)
    return 0


def _status(_: argparse.Namespace) -> int:
    lab = Lab.current()
    sys.stdout.write(json.dumps(lab.status(), indent=1) + "\n")
    return 0


def _leftovers(_: argparse.Namespace) -> int:
    found = Lab(Spec()).leftovers()
    sys.stdout.write(json.dumps(found, indent=1) + "\n")
    return 1 if any(found.values()) else 0


def _kubeconfig(_: argparse.Namespace) -> int:
    sys.stdout.write(f"{Lab.current().kubeconfig}\n")
    return 0


def _ssh(args: argparse.Namespace) -> int:
    lab = Lab.current()
    argv = [*lab.ssh.argv(lab.spec.node(args.node).name, user=args.user), *args.words]
    os.execvp(argv[0], argv)  # noqa: S606 - no shell; the terminal belongs to ssh from here on


def _snapshot(args: argparse.Namespace) -> int:
    Lab.current().snapshot(args.name, args.extra)
    return 0


def _restore(args: argparse.Namespace) -> int:
    Lab.current().restore(args.name)
    return 0


def _hold(args: argparse.Namespace) -> int:
    with Lab(Spec()).hold(args.who):
        return subprocess.run(args.words, check=False).returncode


def _second(args: argparse.Namespace) -> int:
    second.enter()
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, which the command would inherit
    try:
        os.execvp(args.words[0], args.words)  # noqa: S606 - no shell; signals and the exit code are the command's own
    except OSError as error:
        raise LabError(f"cannot run {args.words[0]} in the second lab: {error.strerror}") from error


def _space(args: argparse.Namespace) -> int:
    second.check_space(Place.default(), args.nodes)
    return 0


def _publish(args: argparse.Namespace) -> int:
    Lab.current().publish(args.version)
    return 0


def _memory(args: argparse.Namespace) -> int:
    Lab.current().resize_memory(args.mib)
    return 0


def _fill(args: argparse.Namespace) -> int:
    lab = Lab.current()
    refuse_if_held(lab.place.hold, os.environ)
    etcd_data.keep_cached(lab)
    etcd_data.fill(lab.api, args.mib, args.objects)
    return 0


def _logs(args: argparse.Namespace) -> int:
    Lab.current().logs(args.folder)
    return 0


def _probe(args: argparse.Namespace) -> int:
    with Lab.current().probe() as probe, contextlib.suppress(KeyboardInterrupt):
        threading.Event().wait(args.seconds)
    sys.stdout.write(f"{probe.read.line()}\n{probe.write.line()}\n")
    return 0


def _spec(args: argparse.Namespace) -> Spec:
    version: Version = args.version
    also = args.also
    if also is None:  # a version to upgrade to
        following = f"v{version.major}.{version.minor + 1}"
        also = [release] if (release := minors.real_release(following)) else []
    sizes = (args.control_planes, args.workers, version, tuple(also))
    balanced = args.load_balancer and not args.virtual_ip
    packages = args.packages or LAYOUT_PACKAGES.get(args.layout, "apt")
    more = (args.hardened, packages, args.source, args.virtual_machines)
    nodes = {"debian": args.debian, "like_ubuntu": args.like_ubuntu or args.layout in UBUNTU_LAYOUTS}
    nodes |= {
        "small_nodes": tuple(dict.fromkeys(args.small_node or Spec.small_nodes)),
        "memory_mib": args.memory_mib,
        "disk_gib": args.disk_gib,
        "disk_mib_per_second": args.disk_mib_per_second,
    }
    return Spec(*sizes, balanced, *more, virtual_ip=args.virtual_ip, layout=args.layout, **nodes)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="python -m tests.lab", description="Run real kubeadm clusters on one machine."
    )
    commands = parser.add_subparsers(required=True, metavar="command")

    def add(name: str, command: Command, text: str) -> argparse.ArgumentParser:
        added = commands.add_parser(name, help=text, description=text)
        added.set_defaults(command=command)
        return added

    _add_sizes(add("build", _build, "build everything for a cluster, but do not create it"))
    _add_sizes(add("up", _up, "create a cluster"))
    add("packages", _packages, "install the Debian packages that tests need")
    add("down", _down, "remove the cluster").add_argument("--all", action="store_true", help="remove the cache too")
    add("status", _status, "show the running cluster")
    add("leftovers", _leftovers, "list everything of the lab on this machine; the exit code is 1 if there is anything")
    add("kubeconfig", _kubeconfig, "print the kubeconfig's path")
    ssh = add("ssh", _ssh, "log in to a node, or run a command there")
    ssh.add_argument("--user", default="ops")
    ssh.add_argument("node")
    ssh.add_argument("words", nargs="*", metavar="-- command")
    snapshot = add("snapshot", _snapshot, "save the disks of all nodes")
    snapshot.add_argument("name")
    snapshot.add_argument(
        "--with", dest="extra", type=Path, action="append", default=[], help="save this directory too"
    )
    add("restore", _restore, "restore a snapshot").add_argument("name")
    held = add("hold", _hold, "run a command while nobody else can change the lab")
    held.add_argument("who", help="your name, which others see")
    held.add_argument("words", nargs="+", metavar="-- command")
    beside = add("second", _second, "run a command in a second lab, beside the first")
    beside.add_argument("words", nargs="+", metavar="-- command")
    space = add("space", _space, "check that the disk has enough free space")
    space.add_argument("nodes", type=int, help="the number of nodes in both labs together")
    add("publish", _publish, "make another version available to the nodes").add_argument("version", type=Version.parse)
    add("memory", _memory, "change the memory of the running small nodes").add_argument("mib", type=int)
    fill = add("fill", _fill, "add data to etcd")
    fill.add_argument("mib", type=int)
    shapes = "Secrets of 256 KiB, or pods of 4 KiB"
    fill.add_argument("--objects", choices=etcd_data.SHAPES, default="large", help=shapes)
    add("logs", _logs, "collect logs that explain a failure").add_argument("folder", type=Path)
    probe = add("probe", _probe, "measure the availability of the API, and print the results as JSON")
    probe.add_argument("--seconds", type=float, help="default: until Ctrl-C")
    return parser


def _add_sizes(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--control-planes", type=int, default=3, help="default: %(default)s")
    parser.add_argument("--workers", type=int, default=2, help="default: %(default)s")
    virtual = "more workers, with a kernel of their own, cgroup v2 and real reboots; slow"
    parser.add_argument("--virtual-machines", type=int, default=0, help=virtual)
    parser.add_argument("--version", type=Version.parse, default=DEFAULT_VERSION, help="default: %(default)s")
    also = "a version to upgrade to; default: a release of the next minor"
    parser.add_argument("--also", type=Version.parse, action="append", help=also)
    parser.add_argument("--no-load-balancer", dest="load_balancer", action="store_false", help="no haproxy")
    parser.add_argument("--virtual-ip", action="store_true", help="keepalived in place of the load balancer")
    parser.add_argument("--hardened", action="store_true", help="use the strict settings in tests/lab/hardened.py")
    source = "build versions of earlier minors from this minor's source, so that Kubernetes is compiled only once"
    parser.add_argument("--source", choices=minors.known(), default="", help=source)
    parser.add_argument("--packages", choices=FAMILIES, help="how nodes install Kubernetes; default: as in the layout")
    parser.add_argument("--debian", type=int, choices=rootfs.SUITES, default=12, help="the nodes' release of Debian")
    ubuntu = "nodes have containerd 2, systemd-resolved and the systemd cgroup driver; some layouts imply this"
    parser.add_argument("--like-ubuntu", action="store_true", help=ubuntu)
    layout = (
        "the kind of cluster to imitate, see tests/lab/layouts; rhel and ipv6 need one control plane and no haproxy"
    )
    parser.add_argument("--layout", choices=LAYOUTS, default="kubeadm", help=layout)
    parser.add_argument("--small-node", action="append", help="a node that gets the following limits; default: cp1")
    parser.add_argument("--memory-mib", type=int, default=0, help="limit the memory of each small node")
    parser.add_argument("--disk-gib", type=int, default=0, help="give each small node a slow disk of this size")
    parser.add_argument("--disk-mib-per-second", type=int, default=Spec.disk_mib_per_second, help="that disk's speed")
