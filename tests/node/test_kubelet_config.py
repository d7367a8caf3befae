"""Scripts read the files and flags that the kubelet reads, whichever installer wrote its unit."""

import pytest

from kubectl_upgrade.model.host.configuration import Difference
from kubectl_upgrade.model.host.kubelet_config import ManagerState, Setting
from kubectl_upgrade.model.run.tagged_lines import Tag
from kubectl_upgrade.model.unknown import Unknown
from tests.support.node.machine import KEEP

KUBEADMS = "/var/lib/kubelet/config.yaml"
OWN = "/etc/kubernetes/kubelet-config.yaml"
ENV = "/etc/kubernetes/kubelet.env"
PATCHES = "/etc/kubernetes/patches"
SYSTEMCTL = """\
#!/bin/sh
case "$*" in *FragmentPath*) echo /unit ;; *=MainPID\\ --value) cat /session 2>/dev/null || echo 0 ;; esac
"""
UNIT = f"[Service]\nEnvironmentFile=-{ENV}\nExecStart=/usr/local/bin/kubelet \\\n\t\t$KUBELET_ARGS\n"
KUBEADM = """\
#!/bin/sh
[ "$1" != version ] || exec echo v1.35.4
printf 'maxPods: 55\\nhealthzPort: 10248\\n' >"$KUBEADM_UPGRADE_DRYRUN_DIR/config.yaml"
"""
KUBELET = """\
#!/bin/sh
[ "$1" != --version ] || exec echo Kubernetes v1.35.4
for arg; do
    case $arg in --config=*) ! grep -q Gone "${arg#*=}" || error="unrecognized Gone in featureGates" ;; esac
done
echo "E0101 00:00:00.0 1 run.go:72] ${error:-no client provided}"
exit 1
"""


@pytest.fixture
def node(bare):
    """A node whose kubelet reads neither of kubeadm's files, as kubespray sets it up."""
    bare.program("systemctl", SYSTEMCTL)
    bare.write("/unit", UNIT)
    bare.write(KUBEADMS, "maxPods: 110\nhealthzPort: 10248\naddress: 192.0.2.99\n")
    bare.write("/var/lib/kubelet/kubeadm-flags.env", "KUBELET_KUBEADM_ARGS=--container-runtime-endpoint=/unread\n")
    bare.write(OWN, "address: 192.0.2.1\nmaxPods: 110\nfailSwapOn: false\ncpuManagerPolicy: static\n")
    start_with(bare, f"--config={OWN}")
    return bare


def start_with(node, args):
    node.write(ENV, f'KUBELET_ARGS="--v=2 \\\n{args}"\n')


def call(node, command):
    script = "set -u; lib=/srv/lib; . $lib/include.sh; include container-runtime kubelet-pods"
    return node.must(f"{script}; {command}").strip()


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("address: 192.0.2.1 # not 192.0.2.2\n# address: 192.0.2.3\n", "192.0.2.1"),
        ("healthzBindAddress: 192.0.2.2\r\naddress: '2001:db8::1'\r\n", "2001:db8::1"),
        ('{"kind":"KubeletConfiguration","address":"192.0.2.1","port":1}', "192.0.2.1"),
        ('{\n\t"address": "192.0.2.1"\n}', "192.0.2.1"),
        ("address: null\n", ""),
        ("", ""),
    ],
)
def test_a_setting_comes_from_the_file_that_the_unit_names(node, text, address):
    node.write(OWN, text)
    assert call(node, "kubelet_setting address address") == address


def test_flags_override_drop_ins_which_override_the_file(node):
    node.write("/etc/kubelet.d/10.conf", "address: 192.0.2.10")
    node.write("/etc/kubelet.d/20.conf", "address: 192.0.2.20\nfailSwapOn: true\nhealthzPort: 20")
    node.write("/etc/kubelet.d/30.conf.bak", "address: 192.0.2.30\nfailSwapOn: false")
    start_with(node, f"--config {OWN} --config-dir=/etc/kubelet.d --healthz_port 7 --cpu-manager-policy none")
    assert call(node, "kubelet_setting address address") == "192.0.2.20"
    assert call(node, "kubelet_setting healthzPort healthz-port") == "7"
    config = node.fact("kubelet-config")
    assert config.setting("failSwapOn", regenerated=True) == Setting("true", "/etc/kubelet.d/20.conf")
    assert config.setting("cpuManagerPolicy", regenerated=True) == Setting("none", ENV)


def test_the_kubelet_is_asked_for_its_pods_at_its_own_address(node):
    node.program("curl", '#!/bin/sh\nfor url; do :; done\necho "$url"\n')
    assert call(node, "kubelet_pods") == "https://192.0.2.1:10250/pods"


def test_kubeadms_flags_count_only_if_the_unit_reads_them(node):
    assert call(node, "runtime_endpoint") == "unix:///run/containerd/containerd.sock"
    node.write("/unit", f"{UNIT.rstrip()} $KUBELET_KUBEADM_ARGS\nEnvironmentFile=/var/lib/kubelet/kubeadm-flags.env\n")
    assert call(node, "runtime_endpoint") == "unix:///unread"


@pytest.mark.parametrize("command", ["/opt/start-kubelet", f"/usr/bin/kubelet --config={OWN} --hostname-override=%H"])
def test_the_process_is_asked_if_the_unit_does_not_show_the_flags(node, command):
    node.write("/unit", f"[Service]\nExecStart={command}\n")
    node.write("/opt/start-kubelet", f"perl -e 'open F, q(>/up); sleep 60' -- --config {OWN} --hostname-override w9; :")
    started = node.start("exec sh /opt/start-kubelet")
    try:
        node.must("timeout 20 sh -c 'until [ -e /up ]; do sleep 0.05; done'")
        config = node.fact("kubelet-config")
    finally:
        node.power_off(started)
    assert (config.path, config.hostname_override) == (OWN, "w9")


def test_checks_get_the_file_that_the_kubelet_reads(node):
    node.write(f"{PATCHES}/kubeletconfiguration.yaml", "failSwapOn: true\n")
    node.write("/data/cpu_manager_state", '{"policyName":"static","defaultCpuSet":"0-3","checksum":1}')
    start_with(node, f"--config={OWN} --root-dir /data")
    config = node.fact("kubelet-config")
    assert not config.from_kubeadm
    assert config.setting("failSwapOn", "true", regenerated=True) == Setting("false", OWN)
    assert config.managers == (ManagerState(resource="cpu", policy="static", file="/data/cpu_manager_state"),)
    node.must(f"ln -sf {KUBEADMS} {OWN}")
    assert node.fact("kubelet-config").from_kubeadm
    node.must(f"rm {OWN}")
    assert node.fact("kubelet-config") == Unknown(f"the kubelet's configuration file {OWN} does not exist")


@pytest.mark.parametrize("field", ["failSwapOn", "failCgroupV1"])
@pytest.mark.parametrize(
    ("patches", "allowed"),
    [
        ({".yaml": "FIELD: false\n"}, True),
        ({".yaml": "# FIELD: false\n"}, False),
        ({".yaml": "FIELD: 'false'\n"}, False),
        ({".yaml.bak": "FIELD: false\n"}, False),
        ({".yaml": ""}, False),
        ({"+merge.json": '{"FIELD":false}'}, True),
        ({"+json.json": '[{"op": "add", "path": "/FIELD", "value": false}]'}, True),
        ({"0.yaml": "FIELD: false\n", "1+json.yaml": "- {op: remove, path: /FIELD}\n"}, False),
        ({".yaml": "FIELD: false\n---\nFIELD: true\n"}, False),
    ],
)
def test_patches_are_read_as_kubeadm_reads_them(node, field, patches, allowed):
    start_with(node, f"--config={KUBEADMS}")
    for name, text in patches.items():
        node.write(f"{PATCHES}/kubeletconfiguration{name}", text.replace("FIELD", field))
    assert (node.fact("kubelet-config").setting(field, "true", regenerated=True).value == "false") is allowed


def test_secrets_in_the_files_reach_neither_facts_nor_errors(node):
    node.write(OWN, "staticPodURL: https://a:hunter2@b\nstaticPodURLHeader: {Authorization: [hunter2]}\n")
    assert node.fact("kubelet-config").values == {}
    node.write(OWN, "staticPodURLHeader: {Authorization: [hunter2}\n")
    reason = node.fact("kubelet-config").reason
    assert reason.startswith(f"{OWN} is not valid YAML or JSON: line 1")
    assert "hunter2" not in reason


def test_a_change_of_the_config_map_does_not_reach_another_file(node):
    node.program("kubeadm", KUBEADM)
    settings = node.fact("kubelet-settings")
    assert (settings.differences, settings.shrinking) == ((), ())
    assert Difference(what="kubelet/maxPods", now="110", later="55") in settings.unread
    node.write(OWN, "maxPods: 55\nkubeReserved: {cpu: 100m}\n")
    assert node.fact("kubelet-settings").unread == ()


def test_the_new_kubelet_is_tried_with_the_file_that_it_will_read(node):
    node.write(f"{KEEP}/kubeadm", KUBEADM)
    node.write(f"{KEEP}/binaries/kubelet", KUBELET)
    done = node.act("try-kubelet", "v1.35.4", "none")
    *documents, last = done.text.splitlines()
    assert last == f"Tried: the kubelet of v1.35.4 accepts this node's flags and {OWN}"
    assert [side for _, side, _ in Tag.DOCUMENT.fields(documents)] == ["old", "old", "old", "new", "new"]
    node.write("/var/lib/upgrade-cp/units/upgrade-cp-1/start", "started 1\n")
    node.write("/var/lib/upgrade-cp/units/upgrade-cp-1/output", done.text)
    for fact in ("last-output", "evidence"):
        printed = str(node.fact(fact))
        assert ("Tried: " in printed, Tag.DOCUMENT.value in printed) == (True, False)
    node.write(OWN, "featureGates: {Gone: true}\n")
    done = node.act("try-kubelet", "v1.35.4", "none")
    assert done.code == 1
    assert f"What to do: correct featureGates in {OWN} on this node" in done.text
    start_with(node, f"--config={KUBEADMS}")
    # this kubeadm ignores patches, so it would lose the file's own values
    done = node.act("try-kubelet", "v1.35.4", "none")
    assert (done.code, "address, maxPods" in done.text) == (1, True)
    node.write(KUBEADMS, "maxPods: 55\nhealthzPort: 10248\n")
    assert node.act("try-kubelet", "v1.35.4", "none").code == 0


@pytest.fixture
def hanging(node):
    """Its kubeadm hangs after a line of progress, and the timeouts for it expire after a second."""
    kubeadm = '#!/bin/sh\n[ "$1" != version ] || exec echo v1.35.4\necho "[dryrun] waiting" >&2\nexec sleep 60\n'
    node.write(f"{KEEP}/kubeadm", kubeadm)
    shorten = 'case "$*" in *" phase "*) shift 3; set -- 1 "$@" ;; *--help) shift; set -- 1 "$@" ;; esac'
    node.program("timeout", f'#!/bin/sh\n{shorten}\nexec /usr/bin/timeout "$@"\n')
    return node


def test_a_timeout_is_not_presented_as_the_error_of_kubeadm(hanging):
    hanging.write(f"{KEEP}/binaries/kubelet", KUBELET)
    done = hanging.act("try-kubelet", "v1.35.4", "none")
    assert (done.code, "timeout: kubeadm" in done.text, "fix that error" in done.text) == (1, True, False), done.text


def test_a_timeout_is_not_presented_as_an_unknown_flag(hanging):
    library = f"UPGRADE_CP_KEEP={KEEP}; lib=/srv/lib; . $lib/action.sh; include kubelet-flags"
    done = hanging.run(f"{library}; kubelet_accepts_flags {KEEP}/kubeadm || fail_for_kubelet_flags v1.35.4 $?")
    assert (done.code, "timeout: " in done.text, "unknown flags" in done.text) == (1, True, False), done.text


def test_the_serving_certificate_is_read_unless_the_kubelet_rotates_it(node):
    def days_left():
        found = node.fact("certificates")
        return found.serving_ends and round((found.serving_ends - found.now) / 86_400)

    assert days_left() is None
    openssl = "openssl req -x509 -nodes -newkey ed25519 -subj /CN=w1 -keyout /key"
    node.must(f"mkdir /var/lib/kubelet/pki; {openssl} -days 5 -out /var/lib/kubelet/pki/kubelet.crt")
    assert days_left() == 5
    node.must(f"{openssl} -days 9 -out /etc/kubernetes/serving.crt; echo 'tlsCertFile: serving.crt' >>{OWN}")
    assert days_left() == 9
    start_with(node, f"--config={OWN} --rotate-server-certificates")
    assert days_left() is None


@pytest.mark.parametrize(
    ("image", "full"),
    [
        ("kubesphere/pause:3.9", "docker.io/kubesphere/pause:3.9"),
        ("pause:3.9", "docker.io/library/pause:3.9"),
        ("docker.io/pause:3.9", "docker.io/library/pause:3.9"),
        ("localhost/pause:3.9", "localhost/pause:3.9"),
        ("registry:5000/pause:3.9", "registry:5000/pause:3.9"),
        ("registry.k8s.io/pause:3.9", "registry.k8s.io/pause:3.9"),
    ],
)
def test_short_image_names_are_completed(bare, image, full):
    assert call(bare, f"full_image_name {image}") == full
