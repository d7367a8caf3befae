"""The action restore-objects, with a real API server from which people have removed things since the backup."""

import pytest

from kubectl_upgrade.decisions.kept_settings import WORKLOADS
from tests.support.node.api_objects import APPS, BACKUP, CONFIG_MAPS, CORE, CURL, FOLDER, SAVE, node, url, workload
from tests.support.node.machine import KEEP
from tests.support.output import lines_with

__all__ = ["node", "url"]  # fixtures


def test_changed_objects_are_put_back(node):
    for name in CONFIG_MAPS:
        node.ask("PUT", f"{CORE}/configmaps/{name}", {"metadata": {"name": name}, "data": {"since": "after"}})
    done = node.machine.act("restore-objects", BACKUP)
    assert done.code == 0, done.text
    assert done.text.count("restored ") == len(CONFIG_MAPS) + 2
    assert {node.data(name)["since"] for name in CONFIG_MAPS} == {"before"}
    assert not node.machine.file(f"{KEEP}/before").exists()


def test_coredns_keeps_its_replicas(node):
    scaled = workload("Deployment", "coredns", "coredns")
    scaled["spec"] |= {"replicas": 6, "minReadySeconds": 7}
    node.ask("PUT", f"{APPS}/deployments/coredns", scaled)
    done = node.machine.act("restore-objects", BACKUP)
    assert done.code == 0, done.text
    restored = node.ask("GET", f"{APPS}/deployments/coredns")["spec"]
    assert (restored["replicas"], restored.get("minReadySeconds")) == (6, None)


def test_an_api_server_that_refuses_for_a_while_is_asked_again(node):
    """One 503 once cost a whole cluster its rollback, and so did an API server that had just started."""
    node.machine.must(f"rm {FOLDER}/*; echo 503 >/refusals; echo 403 >>/refusals; echo 000 >>/refusals")
    node.machine.program("sleep", "#!/bin/sh\necho $1 >>/paused\nsed -i 1d /refusals\n")
    refusing = "[ ! -s /refusals ] || { printf '{}\\n'; head -n 1 /refusals; exit; }\n"
    node.machine.program("curl", CURL.replace("#!/bin/sh\n", f"#!/bin/sh\n{refusing}"))
    node.machine.must(SAVE)
    assert node.machine.must("cat /paused").split() == ["3"] * 3
    assert node.machine.fact("saved-config-maps", BACKUP).settings.keys() == {*CONFIG_MAPS, *WORKLOADS}


def test_an_api_server_that_keeps_refusing_is_named_with_its_reason(node):
    node.machine.program("sleep", "#!/bin/sh\necho $1 >>/paused\n")
    node.machine.must("sed -i 's/Bearer admin/Bearer plain/' /usr/local/bin/curl")
    done = node.machine.run(SAVE.replace("save_objects /saved", "save_objects /saved || { echo $why; exit 7; }"))
    assert done.code == 7, done.text
    assert done.text.startswith(f'{CORE}/configmaps/kubeadm-config: configmaps "kubeadm-config" is forbidden: User ')
    assert len(node.machine.must("cat /paused").split()) == 9


def test_the_backup_shows_its_config_maps(node):
    configuration = 'apiServer:\n  extraArgs:\n  - name: v\n    value: "4"\nkubernetesVersion: v1.36.3\n'
    changed = {"metadata": {"name": "kubeadm-config"}, "data": {"ClusterConfiguration": configuration}}
    node.ask("PUT", f"{CORE}/configmaps/kubeadm-config", changed)
    large = {"metadata": {"name": "coredns"}, "data": {"Corefile": "# much\n" * 10_000}}
    node.ask("PUT", f"{CORE}/configmaps/coredns", large)
    node.machine.must(SAVE)
    (backup,) = node.machine.fact("backups")
    assert (backup.name, backup.objects) == (BACKUP, True)
    config_maps = node.machine.fact("saved-config-maps", BACKUP).settings
    assert config_maps.keys() == {*CONFIG_MAPS, *WORKLOADS}
    assert config_maps["kubeadm-config"] == {"apiServer.extraArgs.v": '"4"'}
    assert "too large" in config_maps["coredns"].reason


@pytest.mark.parametrize(
    ("version", "disabled", "unchanged"),
    [("v1beta4", "dns", "coredns"), ("v1beta4", "proxy", "kube-proxy"), ("v1beta3", "dns", "")],
)
def test_an_add_on_that_kubeadm_does_not_manage_is_not_restored(node, version, disabled, unchanged):
    data = {"ClusterConfiguration": f"apiVersion: kubeadm.k8s.io/{version}\n{disabled}:\n  disabled: true\n"}
    node.ask("PUT", f"{CORE}/configmaps/kubeadm-config", {"metadata": {"name": "kubeadm-config"}, "data": data})
    node.machine.must(SAVE)
    kinds = {"coredns": "Deployment", "kube-proxy": "DaemonSet"}
    for name, kind in kinds.items():
        changed = workload(kind, name, name)
        changed["spec"]["minReadySeconds"] = 7
        node.ask("PUT", f"{APPS}/{kind.lower()}s/{name}", changed)
        node.ask("PUT", f"{CORE}/configmaps/{name}", {"metadata": {"name": name}, "data": {"since": "after"}})
    done = node.machine.act("restore-objects", BACKUP)
    assert done.code == 0, done.text
    for name, kind in kinds.items():
        assert ("minReadySeconds" in node.ask("GET", f"{APPS}/{kind.lower()}s/{name}")["spec"]) == (name == unchanged)
        assert (node.data(name) == {"since": "after"}) == (name == unchanged)


def test_removed_add_ons_stay_removed(node):
    gone = [f"{CORE}/configmaps/kube-proxy", f"{APPS}/daemonsets/kube-proxy", f"{APPS}/deployments/coredns"]
    for path in gone:
        node.ask("DELETE", path)
    for _ in range(2):
        done = node.machine.act("restore-objects", BACKUP)
        assert done.code == 0, done.text
        for path in gone:
            name = path.partition("/kube-system/")[2]
            assert lines_with(done.text, f"not restoring {name}:", "deleted"), done.text
            assert node.ask("GET", path)["code"] == 404


def test_an_add_on_that_was_replaced_stays(node):
    """Its selector cannot be changed, so the old one cannot take its place."""
    node.ask("DELETE", f"{APPS}/deployments/coredns")
    node.ask("POST", f"{APPS}/deployments", workload("Deployment", "coredns", "somebody-elses"))
    done = node.machine.act("restore-objects", BACKUP)
    assert done.code == 0, done.text
    assert "not restoring deployments/coredns: it was recreated with another selector" in done.text


@pytest.mark.parametrize("name", ["kubeadm-config", "kubelet-config"])
def test_configuration_that_kubeadm_needs_comes_back(node, name):
    node.ask("DELETE", f"{CORE}/configmaps/{name}")
    done = node.machine.act("restore-objects", BACKUP)
    assert done.code == 0, done.text
    assert lines_with(done.text, f"configmaps/{name}", "missing", "creating"), done.text
    assert f"\nrestored configmaps/{name}" in done.text
    assert node.data(name) == {"since": "before"}


def test_any_other_refusal_is_a_failure(node):
    node.machine.must("sed -i 's/Bearer admin/Bearer plain/' /usr/local/bin/curl")
    done = node.machine.act("restore-objects", BACKUP)
    assert done.code == 1
    assert "Failed: cannot restore configmaps/kubeadm-config: " in done.text
    assert "403" in done.text
