"""What is quoted from the logs and events of components, and the advice that follows from it."""

import pytest

from kubectl_upgrade.causes import first_cause
from kubectl_upgrade.causes.crashes import crash_of
from kubectl_upgrade.causes.last_error import summarize_log_line
from kubectl_upgrade.facts.hosts.health import health
from kubectl_upgrade.world import FactOutput
from tests.support import golden
from tests.support.crio import real_output


def test_the_ids_in_the_errors_of_crio_are_left_out():
    lines = [real_output("sandbox-event"), *real_output("kubelet-journal").splitlines()]
    quoted = [summarize_log_line(line) for line in lines]
    assert all("k8s_" not in one and "stat /var/lib/calico/nodename" in one for one in quoted)
    golden.check(quoted, "calico")


@pytest.mark.parametrize("same_error", [True, False])
def test_the_kubelets_own_remedy_is_quoted_and_followed(same_error):
    """The messages are those of https://github.com/kubernetes/kubernetes/issues/109996."""
    error = "[memorymanager] the expected machine state is different from the real one"
    log = (
        f'"Invalid state, please drain node and remove policy state file" err="{error if same_error else "EOF"}"',
        f'"Policy start error" err="{error}"',
        f'"Failed to start ContainerManager" err="start memory manager error: {error}"',
    )
    lines = "".join(f"log kubelet 96 E0511 13:00:22.9 11960 kubelet.go:84] {line}\n" for line in log)
    cause = first_cause("w1", health(FactOutput(0, f"down kubelet crashed\n{lines}now 100\n")))
    assert (
        ("policy state file" in cause.message)
        == ("rm /var/lib/kubelet/memory_manager_state" in cause.fix)
        == same_error
    )


@pytest.mark.parametrize(
    ("state", "last_reason", "expected"),
    [
        ({"waiting": {"reason": "CrashLoopBackOff"}}, "Error", (4, True)),
        ({"terminated": {"exitCode": 1}}, "Error", (4, False)),
        ({"running": {}}, "Error", (3, True)),
        pytest.param({"running": {}}, "Unknown", None, id="after a reboot"),
        ({"waiting": {"reason": "ImagePullBackOff"}}, "Error", None),
    ],
)
def test_the_log_is_that_of_the_run_that_has_crashed(state, last_reason, expected):
    finished = {"name": "install-cni", "ready": True, "state": {"terminated": {"exitCode": 0}}}
    container = {
        "name": "node",
        "restartCount": 4,
        "state": state,
        "lastState": {"terminated": {"reason": last_reason}},
    }
    crash = crash_of(
        {
            "metadata": {"namespace": "calico-system", "name": "calico-node-x7k2p", "uid": "1"},
            "spec": {"priorityClassName": "system-node-critical"},
            "status": {"initContainerStatuses": [finished], "containerStatuses": [container]},
        }
    )
    assert (crash and (crash.restart_count, crash.previous)) == expected
    assert crash is None or crash.of_add_on
