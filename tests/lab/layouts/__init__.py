"""Layouts: how installers other than plain kubeadm arrange a cluster. `Spec.layout` names one."""

from collections.abc import Mapping

from tests.lab.layouts.bare import Bare
from tests.lab.layouts.base import Layout
from tests.lab.layouts.cilium import Cilium
from tests.lab.layouts.dual_stack import DualStack
from tests.lab.layouts.ipv6 import Ipv6
from tests.lab.layouts.kubeone import KubeOne
from tests.lab.layouts.kubespray import Kubespray
from tests.lab.layouts.no_kube_proxy import NoKubeProxy
from tests.lab.layouts.rhel import Rhel
from tests.lab.layouts.stock import Stock
from tests.lab.layouts.typical import Typical

LAYOUTS: Mapping[str, type[Layout]] = {
    "kubeadm": Layout,
    "kubespray": Kubespray,
    "kubeone": KubeOne,
    "no-kube-proxy": NoKubeProxy,
    "typical": Typical,
    "cilium": Cilium,
    "stock": Stock,
    "bare": Bare,
    "rhel": Rhel,
    "ipv6": Ipv6,
    "dual-stack": DualStack,
}
