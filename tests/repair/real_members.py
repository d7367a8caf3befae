"""Control planes whose etcd members are real, as are the facts and actions about them. The rest is simulated."""

import json
import shutil
from contextlib import ExitStack, contextmanager

from kubectl_upgrade import node as scripts
from tests.lab.until import until
from tests.node import real_etcd
from tests.node.manifests import manifest
from tests.node.real_etcd import PKI
from tests.repair.model import BACKUP, Cluster
from tests.repair.world import Site
from tests.support.node.machine import KEEP, Machine, sleeping

MEMBER = "/var/lib/etcd/member"
DATABASE = f"{MEMBER}/snap/db"
SNAPSHOT = f"/var/backups/upgrade-cp/{BACKUP}/etcd.db"
SPARE_ADDRESS = "192.0.2.23"
_HOLD = "/etc/systemd/system/kubelet.service.d/99-upgrade-cp-repair.conf"
_STORAGE = "/var/lib/containers/storage"
_IMAGE = "registry.example/etcd:test"
_FACTS = {"backups", "repair-etcd", "repair-peers", "repair-snapshot", "repair-data", "repair-hash"}
_ACTIONS = {
    "copy-etcd-data",
    "stop-control-plane",
    "restore-etcd",
    "join-etcd",
    "remove-etcd-members",
    "disarm-etcd-alarms",
}
# the kubelet, as far as it starts etcd's static pod
_SYSTEMCTL = f"""#!/bin/sh
case "$*" in
    *--property=MainPID\\ --value) echo 0 ;;
    "start kubelet") [ ! -e {_HOLD} ] || exit 0; setsid sh /start-etcd >>/etcd.log 2>&1 </dev/null & ;;
esac
"""


class _NetworkedMachine(Machine):
    def __init__(self, machine, name, network):
        super().__init__(machine.pid, name)
        self.network = network

    def command(self, *arguments):
        return ["nsenter", f"--net=/proc/{self.network}/ns/net", *super().command(*arguments)[1:]]


class _ObservedCluster(Cluster):
    """Its simulated API servers are ready if their real members had quorum when they were last inspected."""

    def __init__(self, count):
        super().__init__(count, workers=0)
        self.quorum = {}

    def has_quorum(self, node):
        return self.quorum.get(node.name, False)


class RealMembers(Site):
    def __init__(self, machines):
        super().__init__(_ObservedCluster(len(machines)))
        self.machines = machines

    def fact(self, node, now, name, *arguments):
        machine = self.machines[node.name]
        node.held = machine.file(_HOLD).exists()
        if name not in _FACTS:
            return super().fact(node, now, name, *arguments)
        machine.write("/fact", scripts.fact(name))
        text = machine.run(f'sh -c "$(cat /fact)" {name} {" ".join(arguments)}').text
        if name == "repair-etcd":
            self.cluster.quorum[node.name] = "\nalarms " in text
        return text

    async def run_unit(self, node, unit):
        unit.exit_code = 0
        if unit.action in _ACTIONS:
            done = self.machines[node.name].act(unit.action, *unit.args)
            unit.exit_code, unit.output = done.code, bytearray(done.text.encode())
        unit.ended.set()

    def url(self, name, port):
        return f"https://{self.cluster.nodes[name].address}:{port}"

    def configure(self, name, *extra):
        """Write the manifest as `kubeadm upgrade` does, with only this member in --initial-cluster."""
        options = real_etcd.options() | {"name": name, "data-dir": "/var/lib/etcd"}
        options |= dict.fromkeys(("advertise-client-urls", "listen-client-urls"), self.url(name, 2379))
        options |= dict.fromkeys(("initial-advertise-peer-urls", "listen-peer-urls"), self.url(name, 2380))
        options["initial-cluster"] = f"{name}={self.url(name, 2380)}"
        flags = [*(f"--{key}={value}" for key, value in options.items()), "--strict-reconfig-check=false", *extra]
        text = manifest("etcd", *flags, image=_IMAGE)
        text += "    volumeMounts: [{name: data, mountPath: /var/lib/etcd}]\n"
        text += "  volumes: [{name: data, hostPath: {path: /var/lib/etcd}}]\n"
        images = [{"id": "etcd", "names": [_IMAGE], "layer": "e7cd"}]
        machine = self.machines[name]
        machine.write(f"{_STORAGE}/overlay-images/images.json", json.dumps(images, separators=(",", ":")))
        machine.write("/etc/kubernetes/manifests/etcd.yaml", text)
        machine.write("/start-etcd", f"echo $$ >/etcd.pid; exec etcd {' '.join(flags)}\n")

    def etcdctl(self, name, words):
        """Repeat the command until it succeeds."""
        command = f"{real_etcd.etcdctl().replace(real_etcd.client_url(), self.url(name, 2379))} {words} 2>/etcdctl.log"
        script = f"for _ in $(seq 30); do {command} && exit; sleep 0.5; done; tail /etcdctl.log /etcd.log; exit 1"
        return self.machines[name].must(script).strip()

    def header(self, name):
        return json.loads(self.etcdctl(name, "endpoint status -w json"))[0]["Status"]["header"]

    def start(self, name):
        self.machines[name].must("systemctl start kubelet")

    def stop(self, names):
        """Kill these members, once they have written their databases."""
        for name in names.split():
            self.etcdctl(name, "endpoint hashkv")
            self.machines[name].must("p=$(cat /etcd.pid); sleep 0.3; kill -KILL $p")
            self.machines[name].must(f"flock {DATABASE} true")

    def destroy(self, names):
        self.stop(names)
        for name in names.split():
            self.machines[name].must(f"dd if=/dev/zero of={DATABASE} bs=4k count=2 conv=notrunc")

    def save(self, name):
        self.machines[name].must(f"mkdir -p $(dirname {SNAPSHOT})")
        self.etcdctl(name, f"snapshot save {SNAPSHOT}")
        self.machines[name].must(f"cd $(dirname {SNAPSHOT}) && sha256sum etcd.db >SHA256SUMS")

    def await_alarm(self, name):
        until("an alarm", 120, lambda: "" if self.etcdctl(name, "alarm list") else "none", every=0.5)


def _install(machine, binaries):
    """etcd is on the PATH, in CRI-O's image store, and where prepare-etcd-repair puts it."""
    image = f"{_STORAGE}/overlay/e7cd/diff/usr/local/bin"
    machine.must(
        f"rm -rf /etc/kubernetes /var/backups /var/lib/etcd /etc/containers; mkdir -p {KEEP} {image} && "
        f"ln -sf {binaries}/etcd* /usr/local/bin/ && ln -s {binaries}/etcd {image}/ && "
        f"ln -s {binaries} {KEEP}/etcd-tools"
    )
    machine.write("/var/lib/kubelet/instance-config.yaml", "containerRuntimeEndpoint: unix:///run/crio/crio.sock\n")
    machine.program("systemctl", _SYSTEMCTL)


@contextmanager
def real_members(overlays, prefix, count, binaries):
    """In a private network, cp1 founds the cluster, and the others join it as learners, as with kubeadm."""
    with ExitStack() as stack:
        network = stack.enter_context(sleeping("unshare", "--net", "sh", "-c", "echo up && exec sleep infinity"))
        names = {f"cp{number}": f"{prefix}-{number}" for number in range(1, count + 1)}
        booted = {name: stack.enter_context(overlays.boot(layer)) for name, layer in names.items()}
        site = RealMembers({name: _NetworkedMachine(booted[name], names[name], network) for name in names})
        addresses = [*(node.address for node in site.cluster.nodes.values()), SPARE_ADDRESS]
        first, joined = site.machines["cp1"], []
        for name, machine in site.machines.items():
            _install(machine, binaries)
            joined.append(f"{name}={site.url(name, 2380)}")
            if machine is first:
                first.must(" && ".join(["ip link set lo up", *(f"ip address add {one} dev lo" for one in addresses)]))
                first.must(real_etcd.CERTIFICATES.replace(real_etcd.ADDRESS, ",IP:".join(addresses)))
                site.configure(name)
                site.start(name)
            else:
                shutil.copytree(first.file(PKI), machine.file(PKI))
                member = site.etcdctl("cp1", f"member add {name} --learner --peer-urls {site.url(name, 2380)}").split()[
                    1
                ]
                site.configure(name, f"--initial-cluster={','.join(joined)}", "--initial-cluster-state=existing")
                site.start(name)
                site.etcdctl("cp1", f"member promote {member}")
            site.etcdctl(name, "put /registry/configmaps/kube-system/kubeadm-config present")
            site.configure(name)
        yield site
