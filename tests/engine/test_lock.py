"""The lock in the cluster: what it records, who may take it and who may change it."""

import hashlib
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial
from typing import Any

import pytest

from kubectl_upgrade.engine.run_state import lock
from kubectl_upgrade.engine.run_state.campaign_state import Campaign, CampaignState
from kubectl_upgrade.engine.run_state.guarded_cluster import GuardedCluster
from kubectl_upgrade.engine.run_state.lock import Claim
from kubectl_upgrade.model.errors import ConflictError, LockedError, NotFoundError, PlanError, StoppedError
from kubectl_upgrade.model.names import LOCK_COLLECTION, LOCK_PATH
from kubectl_upgrade.simulation.sample import sample
from kubectl_upgrade.simulation.world import simulated_world
from kubectl_upgrade.world import Cluster, Fence, Json
from tests.support import golden

RUN, OTHER = "0badcafe" * 4, "deadbeef" * 4
PLAN = "sha256:" + "a" * 64


def claim(run: str = RUN, epoch: int = 1, nonce: str = "n", *, plan: str = PLAN) -> Claim:
    fence = Fence(run, epoch, lock.owner(nonce))
    return Claim(fence=fence, nonce=nonce, plan=plan, who=f"{nonce}@test", since="2026-01-01T00:00:00+00:00")


@pytest.fixture
def cluster() -> Cluster:
    return simulated_world(sample(1, 0)).cluster


class ContestedApi(Cluster):
    """An API server on which somebody else makes one of `acts` right before each of our changes."""

    def __init__(self, inner: Cluster, *acts: Callable[[Cluster], Awaitable[Any]]) -> None:
        self.inner, self.acts = inner, list(acts)
        self.changes = 0

    async def _somebody(self) -> None:
        self.changes += 1
        if self.acts:
            await self.acts.pop(0)(self.inner)

    async def get(self, path: str) -> Json:
        return await self.inner.get(path)

    async def list(self, path: str, *, labels: str = "", fields: str = "") -> list[Json]:
        return await self.inner.list(path, labels=labels, fields=fields)

    async def list_mapped[T](
        self,
        path: str,
        keep: Callable[[Json], T | None],
        *,
        shape: type[Any] = dict,
        labels: str = "",
        fields: str = "",
    ) -> tuple[T, ...]:
        return await self.inner.list_mapped(path, keep, shape=shape, labels=labels, fields=fields)

    async def dry_run_create(self, path: str, body: Json) -> Json:
        return await self.inner.dry_run_create(path, body)

    async def dry_run_patch(self, path: str, body: Json) -> Json:
        return await self.inner.dry_run_patch(path, body)

    async def create(self, path: str, body: Json) -> Json:
        await self._somebody()
        return await self.inner.create(path, body)

    async def patch(self, path: str, body: Json) -> Json:
        await self._somebody()
        return await self.inner.patch(path, body)

    async def delete(self, path: str, *, uid: str, version: str = "") -> None:
        await self._somebody()
        await self.inner.delete(path, uid=uid, version=version)

    async def close(self) -> None:
        await self.inner.close()


async def touch(cluster: Cluster) -> None:
    await cluster.patch(LOCK_PATH, {"metadata": {"annotations": {"x": (await lock.holder(cluster)).version}}})  # type: ignore[union-attr]


async def test_a_new_cluster_has_no_lock(cluster: Cluster) -> None:
    assert await lock.holder(cluster) is None


async def test_the_lock_names_its_holder(cluster: Cluster) -> None:
    taken = await lock.take(cluster, claim(), create=True)
    found, lease = await lock.holder(cluster), await cluster.get(LOCK_PATH)
    assert taken == found
    hashed = hashlib.sha256(b"n").hexdigest()
    assert (found.who, found.run, found.epoch, found.plan) == ("n@test", RUN, 1, PLAN)
    assert (found.since, found.step, found.paused, found.ending) == ("2026-01-01T00:00:00+00:00", "", (), "")
    assert (found.nonce_hash, lock.owner("n")) == (hashed, hashed[:16])
    assert str(found) == "run 0badcafe of n@test since 2026-01-01T00:00:00+00:00 (plan sha256:aaaaaaaaaaaa)"
    assert (lease["apiVersion"], lease["kind"]) == ("coordination.k8s.io/v1", "Lease")
    assert lease["metadata"]["namespace"] == "kube-system"
    assert lease["spec"] == {"holderIdentity": "n@test"}
    # the nonce itself is not written
    assert set(lease["metadata"]["annotations"].values()) == {RUN, "1", PLAN, hashed, "2026-01-01T00:00:00+00:00"}


async def test_a_lease_without_our_annotations_has_an_unknown_holder(cluster: Cluster) -> None:
    body = {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {"name": "upgrade-cp", "namespace": "kube-system"},
    }

    await cluster.create(LOCK_COLLECTION, body)
    found = await lock.holder(cluster)
    assert (found.who, found.run, found.epoch, found.plan) == ("somebody", "", 0, "unknown")
    assert (found.since, found.step, found.nonce_hash, found.paused, found.ending) == ("unknown", "", "", (), "")


@pytest.mark.parametrize("epoch", ["x", "-1", "", "1.5", "\u00b2", "9" * 5000])
async def test_an_epoch_that_is_no_number_reads_as_zero(cluster: Cluster, epoch: str) -> None:
    await lock.take(cluster, claim(), create=True)
    await cluster.patch(LOCK_PATH, {"metadata": {"annotations": {"upgrade-cp/epoch": epoch}}})
    found = await lock.holder(cluster)
    assert found.epoch == 0


async def test_a_malformed_run_id_never_reaches_a_suggested_command(cluster: Cluster) -> None:
    await lock.take(cluster, claim(), create=True)
    await cluster.patch(LOCK_PATH, {"metadata": {"annotations": {"upgrade-cp/run": ";reboot;" + "0" * 24}}})
    found = await lock.holder(cluster)
    assert "reboot" not in lock.locked_error(found).fix


async def test_the_holder_may_take_the_lock_again(cluster: Cluster) -> None:
    first = await lock.take(cluster, claim(), create=True)
    assert await lock.take(cluster, claim(), create=False) == first


@pytest.mark.parametrize(
    ("second", "error"),
    [
        (claim(OTHER), LockedError),
        (claim(OTHER, epoch=9), LockedError),
        (claim(nonce="m"), LockedError),
        (claim(plan="sha256:" + "b" * 64), PlanError),
        (claim(epoch=2, plan="sha256:" + "b" * 64), PlanError),
    ],
    ids=["another run", "a later epoch", "another owner", "another plan", "another plan in a take-over"],
)
async def test_the_lock_of_another_run_is_never_overwritten(
    cluster: Cluster, second: Claim, error: type[Exception]
) -> None:
    first = await lock.take(cluster, claim(), create=True)
    with golden.raises(error) as refused:
        await lock.take(cluster, second, create=True)
    assert "0badcafe" in str(getattr(refused.value, "fix", "")) or error is PlanError
    assert await lock.holder(cluster) == first


async def test_a_later_epoch_of_the_run_takes_it_over(cluster: Cluster) -> None:
    await lock.take(cluster, claim(), create=True)
    await lock.note_step(cluster, claim().fence, "v1.35.4/workers/w1", lock.Progress(0, 1))
    taken = await lock.take(cluster, claim(epoch=2, nonce="m"), create=False)
    with golden.raises(LockedError, "0badcafe"):
        await lock.require(cluster, claim().fence)
    for late in (partial(lock.note_step, progress=lock.Progress(0, 1)), lock.note_pause, lock.note_ending):
        with pytest.raises(LockedError, match="taken over"):
            await late(cluster, claim().fence, "x")
    with pytest.raises(LockedError, match="taken over"):
        await lock.release(cluster, claim().fence)
    with pytest.raises(LockedError):
        await lock.take(cluster, claim(epoch=2, nonce="o"), create=False)
    with pytest.raises(LockedError):
        await lock.take(cluster, claim(epoch=1, nonce="n"), create=False)
    assert (taken.who, taken.epoch, taken.step) == ("m@test", 2, "v1.35.4/workers/w1")
    golden.check(str(taken), "aaaaaaaaaaaa", "v1.35.4/workers/w1")


async def test_a_lock_that_is_gone_is_not_created_again(cluster: Cluster) -> None:
    with golden.raises(LockedError, "0badcafe") as ended:
        await lock.take(cluster, claim(), create=False)
    golden.check(ended.value.fix)
    assert await lock.holder(cluster) is None


async def test_a_change_by_others_is_read_before_the_next_try(cluster: Cluster) -> None:
    slower = ContestedApi(cluster, lambda inner: lock.take(inner, claim(), create=True))
    with golden.raises(LockedError, "0badcafe"):
        await lock.take(slower, claim(OTHER), create=True)
    slower = ContestedApi(cluster, touch)
    assert (await lock.take(slower, claim(epoch=2, nonce="m"), create=False)).epoch == 2
    assert slower.changes == 2
    fence = claim(epoch=2, nonce="m").fence
    slower = ContestedApi(cluster, touch, touch)
    await lock.note_step(slower, fence, "s", lock.Progress(0, 1))
    assert slower.changes == 3
    slower = ContestedApi(cluster, touch)
    await lock.release(slower, fence)
    assert slower.changes == 2
    assert await lock.holder(cluster) is None


async def test_taking_a_lock_that_keeps_changing_fails(cluster: Cluster) -> None:
    await lock.take(cluster, claim(), create=True)
    slower = ContestedApi(cluster, *[touch] * 99)
    with pytest.raises(LockedError, match="keeps changing"):
        await lock.take(slower, claim(epoch=2, nonce="m"), create=False)
    assert slower.changes == 20


async def test_the_recorded_step_stays_in_the_lock(cluster: Cluster) -> None:
    await lock.take(cluster, claim(), create=True)
    fence = claim().fence
    for pause in ("a/b", "c/d", "a/b"):
        await lock.note_pause(cluster, fence, pause)
    await lock.note_step(cluster, fence, "one", lock.Progress(0, 1))
    await lock.note_step(cluster, fence, "two", lock.Progress(0, 1))
    await lock.note_ending(cluster, fence, "aborted")
    found = await lock.require(cluster, fence)
    assert (found.paused, found.step, found.ending, found.who) == (("a/b", "c/d"), "two", "aborted", "n@test")


@pytest.mark.parametrize(
    "fence", [Fence(RUN, 1, "0" * 16), Fence(RUN, 2, lock.owner("n")), Fence(OTHER, 1, lock.owner("n"))]
)
async def test_only_the_holders_fence_matches(cluster: Cluster, fence: Fence) -> None:
    await lock.take(cluster, claim(), create=True)
    with pytest.raises(LockedError, match="taken over"):
        await lock.require(cluster, fence)


async def test_releasing_a_deleted_lock_is_no_error(cluster: Cluster) -> None:
    fence = claim().fence
    with golden.raises(LockedError):
        await lock.require(cluster, fence)
    await lock.release(cluster, fence)
    await lock.take(cluster, claim(), create=True)
    vanishing = ContestedApi(cluster, lambda inner: lock.release(inner, fence))
    await lock.release(vanishing, fence)
    assert await lock.holder(cluster) is None


async def test_a_lease_that_somebody_has_replaced_is_not_deleted(cluster: Cluster) -> None:
    """Somebody replaces the Lease between our read and our delete."""

    async def anew(cluster: Cluster) -> None:
        await lock.release(cluster, claim().fence)
        await lock.take(cluster, claim(OTHER, nonce="m"), create=True)

    await lock.take(cluster, claim(), create=True)
    with golden.raises(LockedError, "deadbeef"):
        await lock.release(ContestedApi(cluster, anew), claim().fence)
    found = await lock.holder(cluster)
    assert found is not None
    assert found.run == OTHER


async def test_steps_change_the_cluster_only_while_their_run_holds_the_lock(cluster: Cluster) -> None:
    await lock.take(cluster, claim(), create=True)
    guarded = GuardedCluster(cluster, claim().fence)
    config_maps, other = "/api/v1/namespaces/kube-system/configmaps", {"metadata": {"labels": {"by": "another"}}}
    ours = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "ours", "namespace": "kube-system"}}
    made = await guarded.create(config_maps, ours)
    path, uid = f"{config_maps}/ours", made["metadata"]["uid"]
    await guarded.patch(path, {"metadata": {"labels": {"by": "us"}}})

    await lock.take(cluster, claim(epoch=2, nonce="m"), create=False)
    for change in (guarded.create(config_maps, ours), guarded.patch(path, other), guarded.delete(path, uid=uid)):
        with pytest.raises(LockedError, match="taken over"):
            await change
    assert (await guarded.get(path))["metadata"]["labels"] == {"by": "us"}
    assert (await guarded.dry_run_patch(path, other))["metadata"]["labels"] == {"by": "another"}


async def test_a_step_deletes_only_the_object_that_it_has_read(cluster):
    await lock.take(cluster, claim(), create=True)
    guarded, path = GuardedCluster(cluster, claim().fence), "/api/v1/namespaces/kube-system/configmaps/kubeadm-config"
    read = (await guarded.get(path))["metadata"]
    changed = (await cluster.patch(path, {"data": {"by": "another"}}))["metadata"]
    with pytest.raises(ConflictError):
        await guarded.delete(path, uid=read["uid"], version=read["resourceVersion"])
    with pytest.raises(ConflictError):
        await guarded.delete(path, uid="another")
    await guarded.delete(path, uid=changed["uid"])
    with pytest.raises(NotFoundError):
        await cluster.get(path)


@pytest.mark.parametrize(
    ("selector", "expected"),
    [
        ({}, ["cp1", "w1"]),
        ({"labels": "kubernetes.io/hostname=w1"}, ["w1"]),
        ({"fields": "metadata.name=cp1"}, ["cp1"]),
    ],
)
async def test_a_step_lists_with_selectors_even_without_the_lock(selector, expected):
    def name_of(node):
        return node["metadata"]["name"]

    guarded = GuardedCluster(simulated_world(sample(1, 1)).cluster, claim().fence)
    assert [name_of(node) for node in await guarded.list("/api/v1/nodes", **selector)] == expected
    assert list(await guarded.list_mapped("/api/v1/nodes", name_of, **selector)) == expected


async def test_a_takeover_keeps_the_time_at_which_the_run_started(cluster):
    await lock.take(cluster, claim(), create=True)
    created = (await cluster.get(LOCK_PATH))["metadata"]["creationTimestamp"]
    assert (await lock.take(cluster, claim(epoch=2, nonce="m"), create=False)).created == created


PAUSED = CampaignState(name="spring", state="paused", at="v1.35.4/canary", approval="canary@5d41402a")


async def _pause_campaign(cluster):
    first = replace(claim(), campaign=Campaign("spring"))
    assert (await lock.take(cluster, first, create=True)).campaign == CampaignState(name="spring")
    await lock.note_pause(cluster, first.fence, PAUSED.at, PAUSED)


async def test_a_paused_campaign_continues_only_with_its_name_and_its_approval(cluster):
    await _pause_campaign(cluster)
    later, approved = claim(epoch=2, nonce="m"), frozenset({PAUSED.approval})
    with pytest.raises(StoppedError):
        await lock.take(cluster, replace(later, campaign=Campaign("spring")), create=False)
    with pytest.raises(LockedError, match="campaign spring"):
        await lock.take(cluster, replace(later, campaign=Campaign("autumn", approved)), create=False)
    assert (await lock.require(cluster, claim().fence)).campaign == PAUSED

    held = await lock.take(cluster, replace(later, campaign=Campaign("spring", approved)), create=False)
    assert (held.epoch, held.campaign.state) == (2, "running")


@pytest.mark.parametrize("operator", [claim(), claim(epoch=2, nonce="m")], ids=["same client", "takeover"])
@pytest.mark.parametrize(("aborting", "state"), [(False, "manual"), (True, "paused")])
async def test_a_manual_apply_takes_a_run_from_its_campaign_but_an_attempt_to_abort_does_not(
    cluster, operator, aborting, state
):
    await _pause_campaign(cluster)
    await lock.take(cluster, replace(operator, aborting=aborting), create=False)
    assert (await lock.holder(cluster)).campaign.state == state


@pytest.mark.parametrize(("how", "state"), [("aborted", "manual"), ("done", "waiting")])
async def test_an_accepted_abort_takes_a_run_from_its_campaign(cluster, how, state):
    await _pause_campaign(cluster)
    await lock.note_campaign(cluster, claim().fence, CampaignState(name="spring", state="waiting"))
    await lock.note_ending(cluster, claim().fence, how)
    held = await lock.holder(cluster)
    assert (held.ending, held.campaign.state) == (how, state)
