"""The lab's required webhook for all of kube-system, and the commands that the plugin offers against it."""

from tests.lab import authority, hardened, services
from tests.lab.host import run
from tests.lab.until import until
from tests.support.webhooks import patch_commands

NAME = "guard.lab.example"


def install(lab):
    services.start(lab.place, lab.spec, services.GUARD)
    for collection, body in hardened.objects(authority.bundle(lab.place)):
        if collection != hardened.BUDGET:
            lab.api.must("POST", collection, body)
    log = services.log(lab.place, services.GUARD)
    until("the webhook to be called", 60, lambda: "" if "leases" in log.read_text() else "it has logged no request")


def follow(lab, advice, policy):
    """Run the command in the advice that sets this failurePolicy."""
    words = patch_commands(advice, policy)[0]
    run([lab.place.kubectl, "--kubeconfig", lab.kubeconfig, *words[1:]])
