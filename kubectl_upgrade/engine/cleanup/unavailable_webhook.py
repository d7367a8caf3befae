"""Says how to get past a required admission webhook that is down. Only the user may weaken a webhook."""

from collections.abc import Sequence

from kubectl_upgrade.engine.run_state.retry import GENERAL_FIX
from kubectl_upgrade.facts.admission.dry_runs import failed_webhook, read_required_webhooks
from kubectl_upgrade.facts.admission.webhook_rules import TOKEN, Webhook
from kubectl_upgrade.model.cluster.webhooks import policy_patches
from kubectl_upgrade.model.errors import AccessError, ApiError, StepError, UpgradeError
from kubectl_upgrade.world import Cluster


async def add_webhook_advice(cluster: Cluster, error: UpgradeError, command: str) -> None:
    """Extend the error's advice if it, or a cause in its notes, is a failed webhook. `command`: `apply` or `abort`."""
    name = failed_webhook(str(error))
    if not name or not isinstance(error, ApiError | StepError):
        return
    try:
        required = await read_required_webhooks(cluster)
    except AccessError:
        required = ()
    services = {webhook.service for webhook in required if webhook.name == name} - {""}
    # the others of its Service would refuse the next request
    down = [
        webhook for webhook in required if webhook.name == name or (webhook.service in services and _is_needed(webhook))
    ]
    advice = (
        f'the required webhook "{name}" is unavailable. Repair its server, then run {command} again. It cannot recover '
        "if its pods need a cordoned node (it may refuse `kubectl uncordon`, too), or if it has to admit its own pods, "
        "or kube-proxy or the CNI plugin after a reboot. In that case, "
    )
    if down:
        advice += (
            f"let the API server skip it:\n{_patches(down, 'Ignore')}\n"
            f"Kubelets retry within about two minutes. Then run {command} again. When that has finished and the "
            f"webhook's pods are Ready, restore it:\n{_patches(down, 'Fail')}\n"
            "If an operator or a GitOps controller manages the webhook, make the change there."
        )
    else:
        advice += f"set its failurePolicy to Ignore until {command} has finished"
    if isinstance(error, ApiError) or error.fix in {"", GENERAL_FIX}:
        error.fix = advice
    else:
        error.fix += f". Note that {advice}"


def _is_needed(webhook: Webhook) -> bool:
    """Whether a drain, or the start of a pod after a reboot, depends on it."""
    return webhook.concerns_drains or webhook.has_rule_for(TOKEN)


def _patches(webhooks: Sequence[Webhook], policy: str) -> str:
    commands = policy_patches(((webhook.configuration, webhook.name) for webhook in webhooks), policy)
    return "\n".join(f"  {command}" for command in commands)
