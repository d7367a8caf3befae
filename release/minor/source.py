"""The source code of a Kubernetes release and of its etcd, with links to it."""

import re
from dataclasses import dataclass
from pathlib import Path

from kubectl_upgrade.model.versions import Version
from release.minor.modules import KUBERNETES, MinorError, fetch, read_go_mod

CONSTANTS = "cmd/kubeadm/app/constants/constants.go"
_ETCD = ("go.etcd.io/etcd/server/v3", "go.etcd.io/etcd/pkg/v3")


@dataclass(frozen=True)
class Line:
    """A line of source code that matches a pattern."""

    match: re.Match[str]
    url: str


@dataclass(frozen=True)
class Source:
    """The source of a release."""

    version: Version
    etcd: str
    """its etcd, such as `v3.7.3`"""
    modules: dict[str, Path]
    """the directory of each Go module"""

    @classmethod
    def of(cls, version: Version) -> Source:
        """Download the source."""
        kubernetes = fetch({KUBERNETES: str(version)})[KUBERNETES]
        needs = {entry["Path"]: entry["Version"] for entry in read_go_mod(kubernetes / "go.mod")["Require"]}
        # Modules in Kubernetes' own repository have the version v0.0.0 there.
        wanted = {module: f"v0.{version.bare.partition('.')[2]}" for module, at in needs.items() if at == "v0.0.0"}
        # The kubelet has flags of cAdvisor. kubeadm checks the kernel with system-validators.
        foreign = ("github.com/google/cadvisor", "k8s.io/system-validators")
        wanted |= {module: at for module, at in needs.items() if module.startswith(foreign)}
        tag = re.search(r'DefaultEtcdVersion = "([0-9.]+)-', (kubernetes / CONSTANTS).read_text())
        if not tag:
            raise MinorError(f"{CONSTANTS} of {version} does not name kubeadm's etcd")
        etcd = f"v{tag[1]}"
        return cls(version, etcd, {KUBERNETES: kubernetes, **fetch(wanted), **fetch(dict.fromkeys(_ETCD, etcd))})

    def line(self, file: str, pattern: str, module: str = KUBERNETES) -> Line:
        """Find the first line of a file that matches. Raises MinorError if there is none."""
        for number, text in enumerate((self.modules[module] / file).read_text().splitlines(), 1):
            match = re.search(pattern, text)
            if match:
                return Line(match, self.url(file, number, module))
        raise MinorError(
            f"no line of {file} in {module} {self.version} matches {pattern}: read it, then adapt this program"
        )

    def url(self, file: str, line: int | None = None, module: str = KUBERNETES) -> str:
        """The address of a file on GitHub."""
        if module.startswith("go.etcd.io/etcd/"):
            part = module.removeprefix("go.etcd.io/etcd/").removesuffix("/v3")
            at = f"etcd-io/etcd/blob/{self.etcd}/{part}"
        elif module == "k8s.io/system-validators":
            at = f"kubernetes/system-validators/blob/{self.modules[module].name.partition('@')[2]}"
        else:
            staged = "" if module == KUBERNETES else f"/staging/src/{module}"
            at = f"kubernetes/kubernetes/blob/{self.version}{staged}"
        return f"https://github.com/{at}/{file}" + (f"#L{line}" if line else "")
