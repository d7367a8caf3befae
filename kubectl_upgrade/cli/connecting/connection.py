"""Builds the World of a command from its connection flags and the user's settings."""

import functools
import getpass
import logging
import os
import socket
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any

import typer

from kubectl_upgrade.cli.connecting.kubectl_flags import KubectlFlags
from kubectl_upgrade.cli.connecting.ssh_flags import SshFlags, for_context
from kubectl_upgrade.cli.flag_groups import with_flag_group
from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.cli.settings import Settings, config_path
from kubectl_upgrade.cli.terminal.output import notify
from kubectl_upgrade.cli.terminal.suggested import remember
from kubectl_upgrade.text.formatting import escape_for_terminal
from kubectl_upgrade.text.redaction import redacted

if TYPE_CHECKING:
    from kubectl_upgrade.world import World
    from kubectl_upgrade.world.api.kubeconfig import Kubeconfig, KubernetesOptions
    from kubectl_upgrade.world.hooks.directory import HooksDirectory
    from kubectl_upgrade.world.ssh.options import SshOptions

_EPILOG = "More flags, such as kubectl's connection flags and --ssh-jump: `kubectl upgrade-cp options`."
_PROBE_SECONDS = 5.0
# as in kubectl, -v prints the requests to the API server from this level on
_REQUESTS_LEVEL = 6


_HOOKS = "Directory with your hooks, which run around drains, hops and apply.  [default: ~/.config/upgrade-cp/hooks]"
HooksFlag = Annotated[Path | None, typer.Option("--hooks", metavar="DIR", help=_HOOKS)]


@dataclass(frozen=True, kw_only=True)
class Connection(SshFlags, KubectlFlags):
    """Flags of every command that contacts a cluster. The annotation of a field defines its flag."""

    binaries_url: Annotated[
        str | None,
        Topic.NODES.flag(
            "--binaries-url",
            metavar="URL",
            help="Mirror for nodes with plain binaries, with {version} and {arch} in it.  [default: dl.k8s.io]",
        ),
    ] = None
    containerd_url: Annotated[
        str | None,
        Topic.NODES.flag(
            "--containerd-url",
            metavar="URL",
            help="Mirror of containerd's tarball, with {version} and {arch} in it.  [default: GitHub]",
        ),
    ] = None
    downloads_dir: Annotated[
        Path | None,
        Topic.NODES.flag(
            "--downloads-dir",
            metavar="DIR",
            help="Upload packages and images to the nodes from this directory, which `download` has filled.",
        ),
    ] = None
    hooks: Annotated[Path | None, Topic.NODES.flag("--hooks", metavar="DIR", help=_HOOKS)] = None

    def world(self) -> World:
        """The real World, from flags, environment variables and the settings file. Contacts nothing yet."""
        from kubectl_upgrade.world import RealClock, World
        from kubectl_upgrade.world.api.client import KubernetesCluster
        from kubectl_upgrade.world.api.credentials import Credentials
        from kubectl_upgrade.world.api.kubeconfig import read
        from kubectl_upgrade.world.downloads_directory import DownloadsDirectory
        from kubectl_upgrade.world.nodes.bundle import Bundle
        from kubectl_upgrade.world.nodes.helper_client import SshNodes
        from kubectl_upgrade.world.own_pod import own_pod_uid
        from kubectl_upgrade.world.ssh.client import Ssh
        from kubectl_upgrade.world.state.directory import DirectoryState, default_root

        remember(self)  # with many clusters, each one has its own context
        settings = Settings(config_path())
        ssh = self.configured_ssh(settings)
        installed = settings.chosen("ssh.bundle", self.ssh_bundle).value == "installed"
        binaries_url = settings.chosen("binariesUrl", self.binaries_url).value
        containerd_url = settings.chosen("containerdUrl", self.containerd_url).value
        typed = str(self.downloads_dir.expanduser().absolute()) if self.downloads_dir else None
        downloads = settings.chosen("downloadsDir", typed).value
        options = self.options(settings.chosen("requestTimeout", self.request_timeout).value)
        kubeconfig = read(options)
        ssh = _for_cluster(ssh, kubeconfig)
        if kubeconfig.insecure:
            notify(f"warning: the certificate of {kubeconfig.url} is not verified (insecure-skip-tls-verify)")
        if self.level >= _REQUESTS_LEVEL:
            handler = logging.StreamHandler()
            handler.setFormatter(EscapingFormatter("%(asctime)s %(message)s"))
            logging.basicConfig(handlers=[handler])
            logging.getLogger("kubectl_upgrade").setLevel(logging.INFO)
        # the availability probe has its own connections and never retries: it must notice every failed request.
        # Its reads and writes must not queue behind the list of Nodes that looks for DiskPressure.
        probing = replace(options, request_timeout_seconds=_PROBE_SECONDS, connections=3, retry=False)
        credentials = Credentials(kubeconfig)
        # the rule for restricted sudo needs no password, so a demand for one means that the rule does not match
        shells = Ssh(ssh, None if installed else self.configured_password(settings))
        return World(
            nodes=SshNodes(
                shells,
                Bundle.lasting() if installed else Bundle.ours(binaries_url, containerd_url),
                installed=installed,
            ),
            cluster=KubernetesCluster(options, credentials),
            context=kubeconfig.context,
            clock=RealClock(),
            state=DirectoryState(default_root()),
            hooks=hooks_directory(settings, self.hooks, options),
            probe=KubernetesCluster(probing, credentials),
            downloads=DownloadsDirectory(downloads, restricted_sudo=installed) if downloads else None,
            pod_uid=own_pod_uid(),
            runs_on=shells.is_this_machine,
        )

    def ssh_options(self) -> SshOptions:
        """How to reach the nodes of the selected context."""
        from kubectl_upgrade.world.api.kubeconfig import read

        return _for_cluster(self.configured_ssh(Settings(config_path())), read(self.options(0)))


def _for_cluster(options: SshOptions, kubeconfig: Kubeconfig) -> SshOptions:
    from kubectl_upgrade.world.login.kept_host_keys import directory_of

    return replace(for_context(options, kubeconfig.context), host_keys=directory_of(kubeconfig))


def hooks_directory(
    settings: Settings, flag: Path | None, kubernetes: KubernetesOptions | None = None
) -> HooksDirectory:
    """The operator's hooks. `flag`: --hooks; `kubernetes`: how this call finds its cluster."""
    from kubectl_upgrade.world.hooks.directory import HooksDirectory

    chosen = settings.chosen("hooks", str(flag.absolute()) if flag else None)
    return HooksDirectory(chosen.value, kubernetes, chosen=chosen.source != "default")


def who() -> str:
    """The user and the machine, as the lock names them."""
    try:
        user = getpass.getuser()
    except OSError:  # in a container, the uid may have no passwd entry
        user = f"uid-{os.getuid()}"
    return f"{user}@{socket.gethostname()}"


def with_connection_flags(command: Callable[..., None]) -> Callable[..., None]:
    """Add the flags of Connection to a command, which gets them as its parameter `connection`."""

    @functools.wraps(command)
    def remembering(*, connection: Connection, **given: Any) -> None:
        remember(connection)  # an error may suggest commands before there is a World
        command(connection=connection, **given)

    wrapped = with_flag_group("connection", Connection)(remembering)
    wrapped.__dict__["epilog"] = _EPILOG
    return wrapped


class EscapingFormatter(logging.Formatter):
    """Removes secrets and control characters: a URL may contain a password, and an answer anything."""

    def format(self, record: logging.LogRecord) -> str:
        return escape_for_terminal(redacted(super().format(record)))
