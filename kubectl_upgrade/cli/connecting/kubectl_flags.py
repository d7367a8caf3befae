"""kubectl's flags for the connection to the API server."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Annotated, Literal

import typer

from kubectl_upgrade.cli.help_topics import Topic
from kubectl_upgrade.model.errors import UpgradeError

if TYPE_CHECKING:
    from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions

# contexts whose names are safe as part of a path, and in a command that is copied to a shell
CONTEXT_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._@:+-]{0,199}")
CONTEXT_NAME_RULE = "a context's name must start with a letter or digit, and may also contain . _ - + @ :"
_flag = partial(Topic.CONNECTION.flag, show_default=False)


def _names_of(kind: Literal["clusters", "users", "contexts"]) -> Callable[[typer.Context], list[str]]:
    """Completes a flag with the names in the kubeconfig."""

    def complete(ctx: typer.Context) -> list[str]:
        from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions, names

        try:
            return names(kind, KubernetesOptions(kubeconfig=ctx.params.get("kubeconfig") or ""))
        except UpgradeError:
            return []

    return complete


@dataclass(frozen=True, kw_only=True)
class KubectlFlags:
    """kubectl's flags for its connection to the API server; they mean the same here.

    The annotation of a field defines its flag.
    """

    kubeconfig: Annotated[
        str,
        typer.Option(
            "--kubeconfig",
            metavar="FILE",
            help="Use this kubeconfig instead of $KUBECONFIG or ~/.kube/config.",
        ),
    ] = ""
    context: Annotated[
        str,
        typer.Option(
            "--context",
            metavar="NAME",
            help="Use this context of the kubeconfig.",
            autocompletion=_names_of("contexts"),
        ),
    ] = ""
    cluster: Annotated[
        str, _flag("--cluster", metavar="NAME", help="Cluster of the kubeconfig.", autocompletion=_names_of("clusters"))
    ] = ""
    user: Annotated[
        str, _flag("--user", metavar="NAME", help="User of the kubeconfig.", autocompletion=_names_of("users"))
    ] = ""
    server: Annotated[str, _flag("--server", "-s", metavar="URL", help="Address and port of the API server.")] = ""
    token: Annotated[str, _flag("--token", metavar="TOKEN", help="Bearer token; other users can see it in `ps`.")] = ""
    certificate_authority: Annotated[
        str, _flag("--certificate-authority", metavar="FILE", help="CA that signed the API server's certificate.")
    ] = ""
    client_certificate: Annotated[
        str, _flag("--client-certificate", metavar="FILE", help="Client certificate; needs --client-key.")
    ] = ""
    client_key: Annotated[str, _flag("--client-key", metavar="FILE", help="Key of the client certificate.")] = ""
    tls_server_name: Annotated[
        str, _flag("--tls-server-name", metavar="NAME", help="Name that the server's certificate must contain.")
    ] = ""
    insecure_skip_tls_verify: Annotated[
        bool,
        _flag(
            "--insecure-skip-tls-verify",
            help="Do not verify the server's certificate. Prints a warning.",
        ),
    ] = False
    proxy_url: Annotated[
        str, _flag("--proxy-url", metavar="URL", help="http, https or socks5 proxy to the API server; not in kubectl.")
    ] = ""
    as_user: Annotated[str, _flag("--as", metavar="USER", help="Impersonate this user.")] = ""
    as_uid: Annotated[str, _flag("--as-uid", metavar="UID", help="UID to impersonate, with --as.")] = ""
    as_group: Annotated[
        list[str] | None, _flag("--as-group", metavar="GROUP", help="Group to impersonate, with --as; repeatable.")
    ] = None
    as_user_extra: Annotated[
        list[str] | None,
        _flag("--as-user-extra", metavar="KEY=VALUE", help="Extra field to impersonate, with --as; repeatable."),
    ] = None
    request_timeout: Annotated[
        str | None,
        _flag(
            "--request-timeout",
            metavar="TIME",
            help="Time limit of one request, such as 10s or 2m; 0 for none.  [default: 30s]",
        ),
    ] = None
    kuberc: Annotated[
        str,
        _flag("--kuberc", metavar="FILE", help="kubectl's preferences; they name the credential plugins that may run."),
    ] = ""
    # these three are accepted, but have no effect here
    namespace: Annotated[str, Topic.UNLISTED.flag("--namespace", "-n")] = ""
    cache_dir: Annotated[str, Topic.UNLISTED.flag("--cache-dir")] = ""
    disable_compression: Annotated[bool, Topic.UNLISTED.flag("--disable-compression")] = False
    level: Annotated[
        int, _flag("-v", "--v", metavar="LEVEL", help="From level 6 on, print each request to the API server.")
    ] = 0

    def options(self, request_timeout_seconds: float) -> KubernetesOptions:
        """The same flags for world/api/kubeconfig.py. Reads no file yet."""
        from kubectl_upgrade.world.api.kubeconfig import KubernetesOptions

        return KubernetesOptions(
            kubeconfig=self.kubeconfig,
            kuberc=self.kuberc,
            context=self.context,
            cluster=self.cluster,
            user=self.user,
            server=self.server,
            token=self.token,
            certificate_authority=self.certificate_authority,
            client_certificate=self.client_certificate,
            client_key=self.client_key,
            insecure_skip_tls_verify=self.insecure_skip_tls_verify,
            tls_server_name=self.tls_server_name,
            proxy_url=self.proxy_url,
            as_user=self.as_user,
            as_uid=self.as_uid,
            as_groups=tuple(self.as_group or ()),
            as_user_extra=tuple(self.as_user_extra or ()),
            request_timeout_seconds=request_timeout_seconds,
        )
