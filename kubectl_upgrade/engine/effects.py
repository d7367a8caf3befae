"""Lists what the engine itself changes in every run, in addition to the plan's steps."""

from kubectl_upgrade.model.names import BASELINE_NAME, LOCK_NAME, PROBE_NAME, RESULTS_NAME
from kubectl_upgrade.planfile.plan import Plan
from kubectl_upgrade.steps.effects import NODE, Effects, api, command, file, only


def effects_of_engine(plan: Plan) -> Effects:
    """The changes to each node and to the API. The end of the run undoes them, except for a campaign's result."""
    yield command("systemd-run --unit=upgrade-cp-* /bin/sh *", "each step's script")
    yield from only(
        "while a script suspends something",
        file("/etc/systemd/system/*resume-upgrade-cp-*.service", "resumes it if the script is killed"),
        command("systemctl {restart,stop} resume-upgrade-cp-*.service"),
    )
    yield file("{/var/lib/upgrade-cp/,/run/upgrade-cp-*}", "scripts, records, downloads")
    yield file("{*/.upgrade-cp-*,*.upgrade-cp}", "copies beside a replaced file")
    yield from only("with needrestart", file("/etc/needrestart/conf.d/zz-upgrade-cp.conf*", "exempts those scripts"))
    leases = [LOCK_NAME, BASELINE_NAME]
    if plan.availability:
        leases.append(PROBE_NAME)
    suffixes = ",".join(name.removeprefix(LOCK_NAME) for name in leases)
    yield api("{create,patch,delete}", "leases", f"kube-system/{LOCK_NAME}{{{suffixes}}}")
    yield api("patch", "nodes", NODE, "annotations with its health record and a takeover")
    yield from only("in a campaign", api("{create,patch}", "leases", f"kube-system/{RESULTS_NAME}", "its result"))
