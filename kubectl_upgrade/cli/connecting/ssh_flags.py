"""Flags for the ssh connections to the nodes."""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Literal

from kubectl_upgrade.cli.connecting.kubectl_flags import CONTEXT_NAME, CONTEXT_NAME_RULE
from kubectl_upgrade.cli.connecting.password_sources import sudo_password
from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.cli.settings import Settings
from kubectl_upgrade.model.errors import UsageError

if TYPE_CHECKING:
    from kubectl_upgrade.world.login.sudo_password import SudoPassword
    from kubectl_upgrade.world.ssh.options import SshOptions

_CONTEXT = "{context}"


Become = Literal["sudo", "doas"]


ScriptSource = Literal["uploaded", "installed"]


@dataclass(frozen=True, kw_only=True)
class SshFlags:
    """How to reach the nodes. The annotation of a field defines its flag."""

    ssh_user: Annotated[
        str | None, Topic.NODES.flag("--ssh-user", metavar="USER", help="Log in to nodes as this user.", hidden=False)
    ] = None
    ssh_become: Annotated[
        Become | None, Topic.NODES.flag("--ssh-become", help="Become root with this command.  [default: sudo]")
    ] = None
    sudo_password_file: Annotated[
        Path | None,
        Topic.NODES.flag(
            "--sudo-password-file",
            metavar="FILE",
            help="Read the sudo password from this file.  [default: $UPGRADE_CP_SUDO_PASSWORD, or ask]",
        ),
    ] = None
    ssh_bundle: Annotated[
        ScriptSource | None,
        Topic.NODES.flag(
            "--ssh-bundle",
            metavar="uploaded|installed",
            help="Upload the scripts, or use installed ones (see `bundle`).  [default: uploaded]",
        ),
    ] = None
    ssh_config: Annotated[
        Path | None,
        Topic.NODES.flag(
            "--ssh-config",
            metavar="FILE",
            help="ssh configuration instead of ~/.ssh/config; {context} is replaced by the context's name.",
        ),
    ] = None
    ssh_jump: Annotated[
        str | None,
        Topic.NODES.flag("--ssh-jump", metavar="HOST", help="Jump host for reaching the nodes: [USER@]HOST[:PORT]."),
    ] = None
    ssh_to: Annotated[
        str | None,
        Topic.NODES.flag(
            "--ssh-to",
            autocompletion=lambda: ["address", "name"],
            metavar="HOST",
            help="Connect to a node's `address`, its `name`, a pattern such as {name}.example.com, or "
            "NODE=HOST,NODE=HOST.  [default: address]",
        ),
    ] = None
    ssh_connections: Annotated[
        str | None,
        Topic.NODES.flag("--ssh-connections", metavar="N", help="Number of ssh clients at once.  [default: 32]"),
    ] = None

    def configured_password(self, settings: Settings) -> SudoPassword:
        """The sudo password, for nodes that demand one."""
        flag = str(self.sudo_password_file.absolute()) if self.sudo_password_file else None
        return sudo_password(settings.chosen("sudoPasswordFile", flag).value)

    def configured_ssh(self, settings: Settings) -> SshOptions:
        """How to reach the nodes, from flags, environment variables and the settings file."""
        from kubectl_upgrade.world.ssh.options import SshOptions

        config = settings.chosen("ssh.config", str(self.ssh_config.absolute()) if self.ssh_config else None).value
        return SshOptions(
            user=settings.chosen("ssh.user", self.ssh_user).value,
            config=config,
            become=settings.chosen("ssh.become", self.ssh_become).value,
            jump=settings.chosen("ssh.jump", self.ssh_jump).value,
            destination=settings.chosen("ssh.to", self.ssh_to).value,
            connections=settings.chosen("ssh.connections", self.ssh_connections).value,
        )


def for_context(options: SshOptions, context: str) -> SshOptions:
    """Replace `{context}` in the path of the ssh configuration. That file can run commands, so the name must not lead
    to another directory.
    """
    config = options.config
    if _CONTEXT not in str(config):
        return options
    if not context:
        raise UsageError(
            f"the ssh configuration {config} depends on the context, but no context selects the cluster",
            fix="use --context instead of --cluster or --server, or name one file with --ssh-config",
        )
    if not CONTEXT_NAME.fullmatch(context):
        raise UsageError(
            f"the context {context!a} cannot be part of the path {config}",
            fix=f"name one file with --ssh-config, or rename the context: {CONTEXT_NAME_RULE}",
        )
    return replace(options, config=Path(str(config).replace(_CONTEXT, context)))
