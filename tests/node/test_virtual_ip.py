"""Moving the endpoint's virtual IP away, and resuming its manager. The network and systemd are stand-ins."""

import pytest

from kubectl_upgrade.model.cluster.endpoint import EndpointSeen
from tests.node.manifests import manifest
from tests.support.node.kubeconfigs import kubeconfig
from tests.support.node.machine import CLOCK, KEEP, Machine

ADDRESS = "192.0.2.5"
MANIFESTS = "/etc/kubernetes/manifests"
KUBE_VIP = "spec:\n  containers:\n  - args:\n    - manager\n    image: ghcr.io/kube-vip/kube-vip:v1.2.3\n"
# the address is here while one of its managers is
IP = f"""\
#!/bin/sh
case "$*" in
    *"route get"*) echo 'local {ADDRESS} dev lo' ;;
    *"show to {ADDRESS}")
        [ -e {MANIFESTS}/vip.yaml ] || [ -e /keepalived ] || [ -e /stuck ] || exit 0
        echo "2: $(cat /interface) inet {ADDRESS}/32" ;;
esac
"""
CURL = f"""\
#!/bin/sh
case "$*" in
    *endpointslices*) for n in $(cat /servers); do echo "{{\\"addresses\\": [ \\"192.0.2.$n\\" ]}}"; done; cat /code ;;
    *{ADDRESS}:6443/readyz) [ -e /no-peer ] && echo 'No route to host' || echo ok ;;
    *192.0.2.11:6443/readyz) [ -e /not-ready ] && printf 'no\\n500' || printf 'ok\\n200' ;;
esac
"""
SYSTEMCTL = """\
#!/bin/sh
case "$*" in
    "show keepalived"*) [ -e /keepalived ] && echo running || echo dead ;;
    "stop keepalived") rm /keepalived ;;
    "start keepalived") [ -e /var/lib/upgrade-cp/resume-virtual-ip/suspended ] || touch /keepalived ;;
    "restart resume-upgrade-cp-virtual-ip.service") [ ! -e /no-unit ] ;;
    is-system-running) cat /system ;;
esac
"""
ACTION = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; . $lib/before-stop.sh"
UNIT = "$(sed -n 's/^ExecStart=//p' /etc/systemd/system/multi-user.target.wants/*-virtual-ip.service)"
LEFT = "find /etc -name '*upgrade-cp*'; find /var/lib/upgrade-cp -name resume-virtual-ip"


@pytest.fixture(params=["vip.yaml", "keepalived.service"])
def holder(bare: Machine, request: pytest.FixtureRequest) -> Machine:
    for name, text in {"ip": IP, "curl": CURL, "systemctl": SYSTEMCTL, "ss": "#!/bin/sh\n", **CLOCK}.items():
        bare.program(name, text)
    bare.write(f"{MANIFESTS}/kube-apiserver.yaml", manifest("kube-apiserver", "--advertise-address=192.0.2.11"))
    for name in ("admin", "kubelet"):
        bare.write(f"/etc/kubernetes/{name}.conf", kubeconfig(f"https://{ADDRESS}:6443"))
    if request.param == "vip.yaml":
        bare.write(f"{MANIFESTS}/vip.yaml", KUBE_VIP)
    else:
        bare.must("touch /keepalived")
    bare.must("echo eth0 >/interface; echo 11 12 >/servers; echo 200 >/code; echo running >/system; echo 10 >/pace")
    return bare


def _runs(holder: Machine) -> bool:
    return holder.file(f"{MANIFESTS}/vip.yaml").exists() or holder.file("/keepalived").exists()


def test_the_fact_names_the_address_and_its_manager(holder: Machine) -> None:
    seen = holder.fact("endpoint")
    assert isinstance(seen, EndpointSeen)
    assert seen.virtual_ip == ADDRESS
    assert seen.virtual_ip_managers in {"vip.yaml", "keepalived.service"}


def test_the_manager_is_suspended_until_the_api_server_is_ready(holder: Machine) -> None:
    assert "has moved to another control plane" in holder.must(f"{ACTION}; move_virtual_ip")
    assert "does not serve the endpoint yet" in holder.must(f"touch /not-ready; {ACTION}; resume_virtual_ip")
    assert not _runs(holder)
    holder.must(f"rm /not-ready; {ACTION}; resume_virtual_ip")
    assert _runs(holder)
    assert holder.must(LEFT) == ""


@pytest.mark.parametrize(
    ("state", "said"),
    [
        ("echo 11 >/servers", f"the virtual IP {ADDRESS} stays on this node: no other API server is ready"),
        ("echo lo >/interface", ""),
        (f"sed -i s/192.0.2.11/{ADDRESS}/ {MANIFESTS}/kube-apiserver.yaml", ""),
    ],
    ids=["single control plane", "on lo", "the node's own"],
)
def test_an_address_that_belongs_here_stays(holder: Machine, state: str, said: str) -> None:
    assert holder.must(f"{state}; {ACTION}; move_virtual_ip").strip() == said
    assert _runs(holder)
    assert holder.must(LEFT) == ""


@pytest.mark.parametrize(
    ("state", "why"),
    [
        ("touch /stuck", "this node still has the address"),
        ("touch /no-peer", "no other node serves it: No route to host"),
        ("touch /no-unit", "cannot stop"),
        ("echo 403 >/code", "does not show whether another API server is ready"),
    ],
)
def test_an_address_that_does_not_move_is_reported(holder: Machine, state: str, why: str) -> None:
    said = holder.must(f"{state}; {ACTION}; move_virtual_ip")
    assert said.startswith(f"Attention: the virtual IP {ADDRESS} was not moved")
    assert why in said
    assert _runs(holder)
    assert holder.must(LEFT) == ""


def test_a_daemon_set_is_left_alone(holder: Machine) -> None:
    holder.must(f"rm -f {MANIFESTS}/vip.yaml /keepalived; touch /stuck")
    assert "neither a static pod" in holder.must(f"{ACTION}; move_virtual_ip")
    assert holder.must(LEFT) == ""


@pytest.mark.parametrize(("state", "waits"), [("true", False), ("touch /not-ready", True)])
def test_the_unit_resumes_what_a_dead_action_has_suspended(holder: Machine, state: str, *, waits: bool) -> None:
    holder.must(f"{ACTION}; move_virtual_ip")
    holder.must(f"{state}; {UNIT}")
    assert (int(holder.must("cat /slept 2>/dev/null || echo 0")) >= 300) == waits
    assert _runs(holder)
    assert holder.must(LEFT) == ""


@pytest.mark.parametrize("state", ["take_over_suspension virtual-ip", "echo stopping >/system"])
def test_the_unit_waits_for(holder: Machine, state: str) -> None:
    holder.must(f"{ACTION}; move_virtual_ip")
    assert holder.must(f"{ACTION}; {state}; timeout 2 {UNIT}; echo $?") == "124\n"
    assert not _runs(holder)


BGP = "cp_enable=true bgp_enable=true"
HEALTH_CHECK = "control_plane_health_check_address"


@pytest.mark.parametrize("holder", ["vip.yaml"], indirect=True)
@pytest.mark.parametrize(
    ("environment", "flags", "has_feature", "warned"),
    [
        (BGP, "", True, True),
        ("", "--controlplane --bgp", True, True),
        (f"{BGP} {HEALTH_CHECK}=https://localhost:6443/livez", "", True, False),
        (f"{BGP} {HEALTH_CHECK}=https://localhost:6443/livez", "", False, True),
        ("cp_enable=true bgp_enable=false vip_arp=true", "", True, False),
        ("svc_enable=true bgp_enable=true", "", True, False),
    ],
    ids=["variables", "flags", "health check", "before v1.2.0", "ARP", "only Services"],
)
def test_kube_vip_is_inspected_for_bgp_without_a_health_check(holder, environment, flags, has_feature, warned):
    holder.must(f"echo lo >/interface; cp /bin/dash /kube-vip; echo {HEALTH_CHECK * has_feature} >>/kube-vip")
    started = holder.start(f"exec env {environment} /kube-vip -c ': >/up; /bin/sleep 60; exit' manager {flags}")
    holder.must("until [ -e /up ]; do /bin/sleep 0.05; done")
    assert holder.fact("endpoint").bgp_without_health_check == warned
    holder.power_off(started)
